// redlock: clients of five nodes compete for locks on two resources at once.
// The ring is one Redis, so each Redlock has one client.
'use strict';
const assert = require('node:assert/strict');
const Redis = require('ioredis');
const Redlock = require('redlock');
const { url, range, run } = require('./common');

const TTL_MS = 600000;
const clients = range(5).map((node) => new Redis(url(node)));
const redlock = (client, options) => new Redlock([client], options)
  .on('clientError', assert.ifError);

async function mutualExclusion() {
  const rounds = 8;
  await Promise.all(clients.map(async (client) => {
    const locks = redlock(client, { retryCount: -1, retryDelay: 10, retryJitter: 10 });
    for (let round = 0; round < rounds; round++) {
      const lock = await locks.lock(['lock:account', 'lock:ledger'], TTL_MS);
      await client.set('balance', Number(await client.get('balance')) + 1);
      await lock.unlock();
    }
  }));
  assert.equal(Number(await clients[0].get('balance')), rounds * clients.length);
}

async function extensionAndExpiry() {
  const lock = await redlock(clients[1]).lock('lock:report', TTL_MS);
  await assert.rejects(
    redlock(clients[2], { retryCount: 0 }).lock('lock:report', TTL_MS),
    Redlock.LockError);
  await lock.extend(2 * TTL_MS);
  assert.ok(await clients[3].pttl('lock:report') > TTL_MS);
  await clients[3].pexpire('lock:report', 20);
  const next = await redlock(clients[4]).lock('lock:report', TTL_MS);
  await assert.rejects(lock.unlock(), Redlock.LockError);
  assert.equal(await clients[0].get('lock:report'), next.value);
  await next.unlock();
}

run(mutualExclusion, extensionAndExpiry);
