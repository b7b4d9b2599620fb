// Bottleneck: two limiters on different nodes share one limit, and run jobs until
// the key "stop" exists. The argument is the time between a caller's jobs, in ms.
'use strict';
const assert = require('node:assert/strict');
const Bottleneck = require('bottleneck');
const Redis = require('ioredis');
const { url, range, sleep } = require('./common');

const KEY = 'runs:bottleneck', MAX_CONCURRENT = 5, CALLERS = 8;
const PAUSE_MS = Number(process.argv[2] ?? 0);

function onError(error) {
  console.error(error);
  process.exit(1);
}

function connect(node) {
  const connection = new Bottleneck.IORedisConnection({ client: new Redis(url(node)) });
  const limiter = new Bottleneck({ id: 'steady', maxConcurrent: MAX_CONCURRENT, connection });

  // Bottleneck drops a limiter that takes a second to answer, and lets it register
  // again on UNKNOWN_CLIENT. It does not expect the "ERR " that Redis 7 adds.
  const scriptArgs = connection.__scriptArgs__.bind(connection);
  connection.__scriptArgs__ = (name, id, args, done) =>
    scriptArgs(name, id, args, (error, reply) => {
      if (error) error.message = error.message.replace(/^ERR /, '');
      done(error, reply);
    });
  for (const each of [connection, limiter]) each.on('error', onError);
  return limiter;
}

async function main() {
  const limiters = range(2).map(connect), redis = new Redis(url(0));
  let total = 0, running = 0;

  async function job() {
    assert.ok(++running <= MAX_CONCURRENT);
    assert.equal(await redis.hincrby(KEY, total++, 1), 1);
    running--;
  }

  await Promise.all(limiters.map((limiter) => limiter.ready()));
  await Promise.all(range(CALLERS).map(async (caller) => {
    while (!await redis.exists('stop')) {
      await limiters[caller % limiters.length].schedule(job);
      if (PAUSE_MS > 0) await sleep(PAUSE_MS);
    }
  }));
  assert.equal(await limiters[0].done(), total);
  assert.equal(await redis.hlen(KEY), total);
  console.log(KEY, total);
  process.exit(0);
}

main();
