// Run idioms that rely on a connection's order, from 100 tasks that share one
// ioredis connection, until the key "stop" exists. Other nodes' clients watch.
'use strict';

const assert = require('node:assert');
const Redis = require('ioredis');

const TASKS = 100;
const LOCKS = 10;
const UNLOCK = `return redis.call('GET', KEYS[1]) == ARGV[1]
                   and redis.call('DEL', KEYS[1])`;
const [shared, ...others] = process.env.REDIS_URLS.split(' ').map(
    url => new Redis(url));
const counts = new Array(LOCKS).fill(0);

const pick = choices => choices[Math.floor(Math.random() * choices.length)];
const lock = (client, key, id) => client.set(key, id, 'EX', 900, 'NX');
const unlock = (client, key, id) => pick([
    () => client.del(key), () => client.unlink(key),
    () => client.eval(UNLOCK, 1, key, id)])();
const store = key => pick([
    () => shared.set(key, 1), () => shared.hset(key, 'field', 1),
    () => shared.multi().set(`${key}:more`, 1).set(key, 1).exec()])();

async function until(condition) {
    while (!await condition())
        await new Promise(resolve => setTimeout(resolve, 5));
}

async function publish(id, witness) {
    const data = `data:${id}`, names = `names:${id}`;
    const sent = [store(data), pick([
        () => shared.sadd(names, data), () => shared.zadd(names, 1, data),
        () => shared.lpush(names, data),
        () => shared.xadd(names, '*', 'name', data)])()];

    await until(() => witness.exists(names));
    assert(await witness.exists(data), 'a name was found without its data');
    await Promise.all(sent);
}

async function lockThenWrite(id, witness) {
    const sent = [lock(shared, `lock:${id}`, id), store(`data:${id}`)];

    await until(() => witness.exists(`data:${id}`));
    assert(await witness.exists(`lock:${id}`), 'a write came before its lock');
    await Promise.all(sent);
}

async function readThenRelease(id, witness) {
    await lock(shared, `lock:${id}`, id);
    const sent = [shared.get(`data:${id}`), unlock(shared, `lock:${id}`, id)];

    await until(() => lock(witness, `lock:${id}`, 0));
    await witness.set(`data:${id}`, 1);
    assert.deepStrictEqual(await Promise.all(sent), [null, 1],
                           "a read saw the next holder's write");
}

async function countUnderLock(id, witness) {
    const client = pick([shared, witness]), n = id % LOCKS;
    const [isTaken, count] = await Promise.all(
        [lock(client, `mutex:${n}`, id), client.get(`count:${n}`)]);

    if (!isTaken) return;
    assert.strictEqual(Number(count), counts[n]++, 'an update was lost');
    await Promise.all([client.set(`count:${n}`, counts[n]),
                       unlock(client, `mutex:${n}`, id)]);
}

async function task() {
    while (!await shared.exists('stop')) {
        const idiom = pick(
            [publish, lockThenWrite, readThenRelease, countUnderLock]);

        await idiom(await shared.incr('trials'), pick(others));
    }
}

Promise.all(Array.from({length: TASKS}, task)).then(() => {
    assert(counts.every(count => count > 0));
    for (const client of [shared, ...others]) client.disconnect();
});
