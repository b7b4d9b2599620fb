// What the Node programs share. See README.
'use strict';
const { setTimeout: sleep } = require('node:timers/promises');

const urls = process.env.REDIS_URLS.split(' ');

// Node numbers wrap around, so that the programs also run against one server.
const url = (node) => urls[node % urls.length];
const range = (count) => [...Array(count).keys()];
const sorted = (numbers) => [...numbers].sort((a, b) => a - b);

async function waitFor(condition) {
  while (!(await condition())) await sleep(20);
}

// Run the steps in order, then exit. A rejection ends Node with status 1.
async function run(...steps) {
  for (const step of steps) {
    console.log(step.name);
    await step();
  }
  process.exit(0);
}

module.exports = { url, range, sorted, sleep, waitFor, run };
