// valkey-glide with zone affinity. It writes and reads 40 keys.
//
//     node zones-glide.js cluster|list ZONE PORT...
'use strict';
const assert = require('node:assert/strict');
const { GlideClient, GlideClusterClient } = require('@valkey/valkey-glide');

const KEYS = 40;

async function main([kind, zone, ...ports]) {
  const isCluster = kind === 'cluster';
  const client = await (isCluster ? GlideClusterClient : GlideClient).createClient({
    addresses: ports.map((port) => ({ host: '127.0.0.1', port: Number(port) })),
    readFrom: isCluster ? 'AZAffinity' : 'AZAffinityReplicasAndPrimary',
    clientAz: zone,
    requestTimeout: 60000,
    advancedConfiguration: { connectionTimeout: 60000 },
  });

  for (let i = 0; i < KEYS; i++) {
    await client.set(`key:${i}`, kind + zone);
    assert.equal(await client.get(`key:${i}`), kind + zone);
  }
  // Sums over nodes count each once. The test has one subscriber.
  assert.equal(await client.dbsize(), KEYS);
  if (isCluster) {
    assert.deepEqual(await client.pubsubNumSub(['news']), [{ channel: 'news', numSub: 1 }]);
  }
  client.close();
}

main(process.argv.slice(2)).catch((error) => {
  console.error(error);
  process.exit(1);
});
