// Node clients that write and read for ever. See README.
//
//   failover-node.js ioredis | node-redis    through SENTINELS
//   failover-node.js direct                  node-redis at each of REDIS_URLS
'use strict';
const assert = require('node:assert');
const { setTimeout: sleep } = require('node:timers/promises');
const Redis = require('ioredis');
const { createClient, createSentinel } = require('redis');

const TIMEOUT_MS = 1000;
const name = 'any-name';
const password = process.env.PASSWORD;
const sentinels = (process.env.SENTINELS ?? '').split(' ').map((address) => {
  const [host, port] = address.split(':');
  return { host, port: Number(port) };
});
const report = (error) => console.log(`error ${error}`);
const now = () => Date.now() / 1000;

const modes = {
  async ioredis() {
    return [new Redis({
      name, sentinels, password, failoverDetector: true,
      socketTimeout: TIMEOUT_MS, sentinelCommandTimeout: TIMEOUT_MS,
    }).on('error', report)];
  },
  async 'node-redis'() {
    const options = {
      socket: { socketTimeout: TIMEOUT_MS }, pingInterval: TIMEOUT_MS / 2,
    };
    return [await createSentinel({
      name, sentinelRootNodes: sentinels, sentinelClientOptions: options,
      nodeClientOptions: { ...options, password },
    }).on('error', report).connect()];
  },
  direct() {
    return Promise.all(process.env.REDIS_URLS.split(' ').map(
      (url) => createClient({ url }).on('error', report).connect()));
  },
};

// Without errors, each increment must take effect exactly once.
async function step(client, key, round) {
  if (process.argv[2] === 'direct') {
    assert.equal(await client.incr(`count:${key}`), round);
  }
  await client.set(key, String(round));
  assert.equal(await client.get(key), String(round));
}

async function main() {
  const clients = await modes[process.argv[2]]();
  for (let round = 1; ; round++) {
    const start = now();
    const steps = clients.map(
      (client, n) => step(client, `${process.argv[2]}:${n}`, round));
    const failed = (await Promise.allSettled(steps)).filter((s) => s.reason);
    failed.forEach((s) => report(s.reason));
    if (failed.length === 0) console.log(`ok ${start} ${now()}`);
    await sleep(process.argv[2] === 'direct' ? 2 : 20);
  }
}

main();
