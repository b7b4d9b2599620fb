// Each job completes. Lost connections are only logged.
'use strict';
const { setTimeout: sleep } = require('node:timers/promises');
const { Queue, Worker } = require('bullmq');
const connection = require(`${process.cwd()}/connection.js`);

async function main() {
  const queue = new Queue('site', { connection });
  const worker = new Worker('site', async ({ data }) => data, { connection });

  for (const each of [queue, worker]) each.on('error', console.error);
  for (let number = 0; ; number++) {
    const job = await queue.add('echo', number);

    while (!await job.isCompleted()) await sleep(20);
    console.log(`${number}`);
  }
}

main();
