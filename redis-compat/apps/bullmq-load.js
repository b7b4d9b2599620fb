// Put many jobs through BullMQ while workers run. Print the result as JSON.
//
//   bullmq-load.js JOBS [--faults] [--attempts N]
//
// Without --faults, any error or repeated job fails the run. With it, the
// producer repeats a batch after an error; job ids make that safe. BullMQ
// marks a job as failed if the report of its completion gets an error. Such
// jobs must have run; they are counted and retried.
'use strict';
const assert = require('node:assert/strict');
const { parseArgs } = require('node:util');
const { Queue, Worker } = require('bullmq');
const { url, range, sleep, waitFor } = require('./common');

const BATCH = 100, CONCURRENCY = 25, MAX_BACKLOG = 1000;
const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: { faults: { type: 'boolean' }, attempts: { type: 'string' } },
});
const total = Number(positionals[0]);
const hasFaults = values.faults;
const defaultJobOptions = values.attempts && { attempts: Number(values.attempts) };
const runs = new Array(total).fill(0);
const errors = {};
let processed = 0;

function onError(error) {
  if (!hasFaults) throw error;
  const kind = error.message.split(' ')[0];
  errors[kind] = (errors[kind] ?? 0) + 1;
}

async function retry(action) {
  for (;;) {
    try {
      return await action();
    } catch (error) {
      onError(error);
      await sleep(100);
    }
  }
}

async function processJob({ data }) {
  if (runs[data]++ === 0) processed++;
  return 2 * data;
}

async function produce(queue) {
  for (let first = 0; first < total; first += BATCH) {
    const jobs = range(Math.min(BATCH, total - first)).map((offset) => (
      { name: 'double', data: first + offset, opts: { jobId: `job-${first + offset}` } }));
    while (first - processed > MAX_BACKLOG) await sleep(2);
    // Leave a restarted node time to rejoin while jobs still run.
    if (hasFaults && first > total / 2) await sleep(200);
    await retry(() => queue.addBulk(jobs));
  }
}

const allFinished = (queue) => waitFor(async () =>
  await retry(() => queue.getJobCountByTypes('completed', 'failed')) >= total);

async function retryFailed(queue) {
  const failed = await retry(() => queue.getFailed());
  for (const job of failed) {
    assert.ok(hasFaults && runs[job.data] > 0, job.failedReason);
    assert.match(job.failedReason, /^(UNCERTAIN|NOQUORUM|LOADING) /);
    await job.retry();
  }
  await allFinished(queue);
  return failed.length;
}

async function verify(queue) {
  const seen = new Set();
  for (let first = 0; first < total; first += BATCH) {
    for (const job of await retry(() => queue.getCompleted(first, first + BATCH - 1))) {
      assert.equal(job.returnvalue, 2 * job.data);
      seen.add(job.data);
    }
  }
  assert.equal(seen.size, total);
  assert.equal(await retry(() => queue.getJobCountByTypes()), total);
  assert.ok(runs.every((count) => count === 1 || (hasFaults && count > 1)));
}

async function main() {
  const queue = new Queue('load', { connection: { url: url(0) }, defaultJobOptions });
  const workers = [1, 2, 3, 4].map((node) => new Worker('load', processJob,
    { connection: { url: url(node) }, concurrency: CONCURRENCY }));
  for (const each of [queue, ...workers]) each.on('error', onError);
  await Promise.all([queue, ...workers].map((each) => each.waitUntilReady()));

  const start = performance.now();
  await produce(queue);
  await allFinished(queue);
  const seconds = (performance.now() - start) / 1000;

  const failed = await retryFailed(queue);
  await verify(queue);
  const repeated = runs.filter((count) => count > 1).length;
  console.log(JSON.stringify({ completed: total, seconds, failed, repeated, errors }));
  process.exit(0);
}

main();
