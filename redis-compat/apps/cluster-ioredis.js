// Use ioredis's cluster client until the key "stop" exists.
'use strict';

const assert = require('node:assert');
const Redis = require('ioredis');

const NAME = 'ioredis';

async function round(client, value) {
    for (let i = 0; i < 30; i++) {
        const key = `${NAME}:${i}`;

        await client.set(key, value);
        assert.strictEqual(await client.get(key), value);
    }
    const key = `{${NAME}${value}}`;

    assert.deepStrictEqual(
        await client.multi().set(key, value, 'EX', 60).get(key).exec(),
        [[null, 'OK'], [null, value]]);
    assert.strictEqual(
        await client.eval('return redis.call("GET", KEYS[1])', 1, key), value);
}

async function main() {
    const client = new Redis.Cluster(process.env.REDIS_URLS.split(' '));
    let errors = 0;

    for (let number = 1; ; number++) {
        try {
            await round(client, String(number));
            await client.hset('progress', NAME, `${number} ${errors}`);
            if (await client.exists('stop')) break;
        } catch (error) {
            if (error instanceof assert.AssertionError) throw error;
            console.log(error.message);
            errors++;
        }
        await new Promise(resolve => setTimeout(resolve, 50));
    }
    client.disconnect();
}

main();
