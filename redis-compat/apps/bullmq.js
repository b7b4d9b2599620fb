// BullMQ: a producer, three workers and an event listener on different nodes.
'use strict';
const assert = require('node:assert/strict');
const { FlowProducer, Queue, QueueEvents, Worker } = require('bullmq');
const { url, range, sorted, sleep, waitFor, run } = require('./common');

const on = (node) => ({ connection: { url: url(node) } });

function strict(emitter) {
  return emitter.on('error', (error) => {
    console.error(error);
    process.exit(1);
  });
}

// Call `body` with a queue, its events and a function that starts workers.
async function withQueue(name, body) {
  const queue = strict(new Queue(name, on(0)));
  const events = strict(new QueueEvents(name, { ...on(4), lastEventId: '0' }));
  const workers = [];
  const work = (nodes, processor) => workers.push(
    ...nodes.map((node) => strict(new Worker(name, processor, on(node)))));
  await body(queue, events, work);
  await Promise.all([...workers, events].map((each) => each.close()));
  await queue.obliterate();
  assert.equal(await queue.getJobCountByTypes(), 0);
  await queue.close();
}

const eachJobRunsOnce = () => withQueue('squares', async (queue, events, work) => {
  const numbers = range(40), seen = [], results = [];
  events.on('completed', ({ returnvalue }) => results.push(returnvalue));
  work([1, 2, 3], async (job) => {
    seen.push(job.data.n);
    await job.updateProgress(50);
    await job.log('half way');
    return job.data.n ** 2;
  });
  const jobs = await Promise.all(
    numbers.slice(0, 20).map((n) => queue.add('square', { n })));
  await queue.addBulk(
    numbers.slice(20).map((n) => ({ name: 'square', data: { n } })));
  await waitFor(() => results.length >= numbers.length);
  assert.deepEqual(sorted(seen), numbers);
  assert.deepEqual(sorted(results), numbers.map((n) => n ** 2));
  const job = await queue.getJob(jobs[7].id);
  assert.deepEqual([job.returnvalue, job.progress], [49, 50]);
  assert.deepEqual((await queue.getJobLogs(job.id)).logs, ['half way']);
  assert.equal((await queue.clean(0, 0, 'completed')).length, numbers.length);
});

const priorities = () => withQueue('ordered', async (queue, events, work) => {
  const seen = [];
  await queue.pause();
  work([1], async (job) => seen.push(job.data));
  for (const priority of [3, 1, 4, 2])
    await queue.add('job', priority, { priority, jobId: `job-${priority}` });
  await queue.add('duplicate', 9, { jobId: 'job-1' });
  assert.equal(await queue.remove('job-4'), 1);
  assert.deepEqual(seen, []);
  await queue.resume();
  await waitFor(async () => await queue.getCompletedCount() === 3);
  assert.deepEqual(seen, [1, 2, 3]);
});

const retries = () => withQueue('flaky', async (queue, events, work) => {
  work([2, 3], async (job) => {
    if (job.attemptsMade < job.data) throw new Error('not yet');
    return job.attemptsMade;
  });
  const options = { attempts: 3, backoff: 20, delay: 20 };
  const lucky = await queue.add('job', 2, options);
  const hopeless = await queue.add('job', 3, options);
  assert.equal(await lucky.waitUntilFinished(events), 2);
  await assert.rejects(hopeless.waitUntilFinished(events), /not yet/);
  assert.equal(await hopeless.getState(), 'failed');
});

const flows = () => withQueue('sums', async (queue, events, work) => {
  const producer = strict(new FlowProducer(on(3)));
  const sum = (data, children) =>
    ({ name: 'sum', queueName: 'sums', data, children });
  work([1, 2], async (job) => Object.values(await job.getChildrenValues())
    .reduce((a, b) => a + b, job.data));
  const { job } = await producer.add(sum(1, [sum(2), sum(4, [sum(8), sum(16)])]));
  assert.equal(await job.waitUntilFinished(events), 31);
  await producer.close();
});

const schedules = () => withQueue('ticks', async (queue, events, work) => {
  await queue.setGlobalConcurrency(1);
  let running = 0;
  work([1, 2], async () => {
    assert.equal(++running, 1);
    await sleep(5);
    running--;
  });
  await queue.upsertJobScheduler('tick', { every: 50, limit: 3 });
  await queue.addBulk(range(5).map(() => ({ name: 'extra' })));
  await waitFor(async () => await queue.getJobCountByTypes('completed', 'failed') === 8);
  assert.equal(await queue.getFailedCount(), 0);
});

run(eachJobRunsOnce, priorities, retries, flows, schedules);
