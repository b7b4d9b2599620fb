// BullMQ: produce jobs until the key "stop" exists. Each must run once, and any
// error ends the program. The argument is the time between jobs, in ms.
'use strict';
const assert = require('node:assert/strict');
const { Queue, Worker } = require('bullmq');
const Redis = require('ioredis');
const { url, sleep, waitFor } = require('./common');

const KEY = 'runs:bullmq', MAX_BACKLOG = 100;
const PAUSE_MS = Number(process.argv[2] ?? 5);

function onError(error) {
  console.error(error);
  process.exit(1);
}

async function main() {
  const queue = new Queue('steady', { connection: { url: url(0) } });
  const redis = new Redis(url(0));
  const worker = new Worker('steady', ({ data }) => redis.hincrby(KEY, data, 1),
    { connection: { url: url(1) } });
  let total = 0;

  for (const each of [queue, worker]) each.on('error', onError);
  while (!await redis.exists('stop')) {
    if (total - await redis.hlen(KEY) < MAX_BACKLOG) await queue.add('count', total++);
    await sleep(PAUSE_MS);
  }
  await waitFor(async () => await queue.getJobCountByTypes('completed', 'failed') >= total);
  assert.equal(await queue.getCompletedCount(), total);
  assert.equal(await redis.hlen(KEY), total);
  assert.deepEqual(new Set(await redis.hvals(KEY)), new Set(['1']));
  console.log(KEY, total);
  process.exit(0);
}

main();
