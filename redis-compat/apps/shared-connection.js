// One ioredis connection, shared by a whole program, while some keys have no
// quorum. The arguments are a key that has none, and two keys that have one.
'use strict';
const assert = require('node:assert/strict');
const { once } = require('node:events');
const Redis = require('ioredis');
const { url, range, sleep, run } = require('./common');

const [lost, page, jobs] = process.argv.slice(2);
const redis = new Redis(url(0));
const READS = 10;
let pushed = 0;

redis.on('error', (error) => console.log(error.message));

const refused = () => assert.rejects(redis.hincrby(lost, 'n', 1), /NOQUORUM/);

async function serveRequest() {
  const job = pushed++;
  const [length, ...pages] = await Promise.all([
    redis.rpush(jobs, job), ...range(READS).map(() => redis.get(page))]);

  assert.equal(length, job + 1);
  assert.deepEqual(pages, range(READS).map(() => 'text'));
}

async function busy() {
  const calls = [];

  await redis.del(jobs);
  await redis.set(page, 'text');
  for (const turn of range(100)) {
    if (turn % 10 === 0) calls.push(refused());
    calls.push(serveRequest());
    if (turn % 10 === 5) calls.push(refused());
    await sleep(turn % 7);
  }
  await Promise.all(calls);
}

// A lone command closes the connection. ioredis resends it ahead of the others.
async function afterAClose() {
  for (let turn = 0; turn < 3; turn++) {
    const lone = refused();

    await once(redis, 'close');
    await Promise.all([lone, serveRequest()]);
  }
}

async function noWriteRanTwice() {
  assert.deepEqual(await redis.lrange(jobs, 0, -1), range(pushed).map(String));
  console.log(`${pushed} jobs pushed once, ${pushed * READS} GETs answered`);
}

run(busy, afterAClose, noWriteRanTwice);
