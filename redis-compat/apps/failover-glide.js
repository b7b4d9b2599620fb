// valkey-glide with the list of nodes in ROLE_PORTS. It writes to its master and
// reads from the replicas for ever. See README.
'use strict';
const assert = require('node:assert');
const { setTimeout: sleep } = require('node:timers/promises');
const { GlideClient } = require('@valkey/valkey-glide');

const addresses = process.env.ROLE_PORTS.split(' ').map((address) => {
  const [host, port] = address.split(':');
  return { host, port: Number(port) };
});
const options = { addresses, readFrom: 'preferReplica', requestTimeout: 1000 };

async function main() {
  let client;
  for (let round = 1; ; round++) {
    const start = Date.now() / 1000;
    try {
      client ??= await GlideClient.createClient(options);
      await client.set('glide', String(round));
      assert.equal(await client.get('glide'), String(round));
      console.log(`ok ${start} ${Date.now() / 1000}`);
    } catch (error) {
      console.log(`error ${error}`);
      // It looks for the master only when it is created, with Valkey too.
      client?.close();
      client = undefined;
    }
    await sleep(50);
  }
}

main();
