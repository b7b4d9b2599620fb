// rate-limiter-flexible: clients of five nodes share one allowance per user.
'use strict';
const assert = require('node:assert/strict');
const Redis = require('ioredis');
const { RateLimiterRedis, RateLimiterRes } = require('rate-limiter-flexible');
const { url, range, sorted, waitFor, run } = require('./common');

const POINTS = 30;
const limiters = range(5).map((node) => new RateLimiterRedis(
  { storeClient: new Redis(url(node)), points: POINTS, duration: 600 }));

// Return the points that remain, or null if the request is over the limit.
const consume = (node, user) => limiters[node % 5].consume(user).then(
  (result) => result.remainingPoints,
  (refusal) => {
    if (refusal instanceof RateLimiterRes) return null;
    throw refusal;
  });

async function exactAllowance() {
  await Promise.all(['ann', 'bob', 'cy'].map(async (user) => {
    const results = await Promise.all(range(100).map((n) => consume(n, user)));
    assert.deepEqual(sorted(results.filter((r) => r !== null)), range(POINTS));
  }));
}

async function resetAndBlock() {
  await limiters[0].delete('ann');
  assert.equal(await consume(1, 'ann'), POINTS - 1);
  await limiters[2].penalty('ann', 5);
  await limiters[3].reward('ann', 2);
  assert.equal((await limiters[4].get('ann')).consumedPoints, 4);
  await limiters[0].block('ann', 600);
  assert.equal(await consume(1, 'ann'), null);
  await limiters[2].block('ann', 0.125);
  await waitFor(async () => await consume(3, 'ann') === POINTS - 1);
}

run(exactAllowance, resetAndBlock);
