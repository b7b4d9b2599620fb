// node-redis: the JSON and Bloom filter methods, in RESP2 and RESP3.
'use strict';
const assert = require('node:assert/strict');
const { createClient } = require('redis');
const { url, range, run } = require('./common');

const same = (actual, expected) => assert.deepEqual(
  JSON.parse(JSON.stringify(actual)), expected);

async function documents([a, b, c]) {
  await a.json.set('one', '$', { n: 1, l: [1], s: 'x', b: true });
  await b.json.mSet([{ key: 'two', path: '$', value: { n: 5 } },
    { key: 'one', path: '$.n', value: 2 }]);
  same(await c.json.set('one', '$.n', 9, { NX: true }), null);
  same(await a.json.mGet(['one', 'two', 'none'], '$.n'), [[2], [5], null]);
  same(await b.json.numIncrBy('one', '$.n', 1), [3]);
  same(await c.json.numMultBy('one', '$.n', 1.5), [4.5]);
  same(await a.json.arrAppend('one', '$.l', 2, 3), [3]);
  same(await b.json.arrInsert('one', '$.l', 0, { k: 1 }), [4]);
  same(await c.json.arrIndex('one', '$.l', 2), [2]);
  same(await a.json.arrPop('one', { path: '$.l', index: 0 }), [{ k: 1 }]);
  same(await b.json.arrTrim('one', '$.l', 0, 1), [2]);
  same(await c.json.arrLen('one', { path: '$.l' }), [2]);
  same(await a.json.strAppend('one', 'y', { path: '$.s' }), [2]);
  same(await b.json.strLen('one', { path: '$.s' }), [2]);
  same(await c.json.toggle('one', '$.b'), [0]);
  same(await a.json.objKeys('one'), ['n', 'l', 's', 'b']);
  same(await b.json.objLen('one'), 4);
  same(await c.json.type('one', { path: '$.s' }), ['string']);
  assert.ok(await a.json.debugMemory('one') > 0);
  await b.json.merge('one', '$', { b: null, m: {} });
  same(await c.json.clear('one', { path: '$.n' }), 1);
  same(await a.json.forget('one', { path: '$.m' }), 1);
  same(await b.json.get('one'), { n: 0, l: [1, 2], s: 'xy' });
  same(await c.json.del('one'), 1);
}

async function filters([, , , a, b], key) {
  await a.bf.reserve(key, 0.001, 2, { EXPANSION: 4 });
  same(await b.bf.add(key, 'a'), true);
  same(await a.bf.mAdd(key, ['a', 'b']), [false, true]);
  same(await b.bf.insert(key, ['c'], { NOCREATE: true }), [true]);
  same(await a.bf.exists(key, 'c'), true);
  same(await b.bf.mExists(key, ['a', 'd']), [true, false]);
  same(await a.bf.card(key), 3);
  same((await b.bf.info(key)).Capacity, 10);
  same((await a.bf.scanDump(key, 0)).iterator, 1);
}

async function bothProtocols() {
  for (const RESP of [2, 3]) {
    const clients = await Promise.all(
      range(5).map((node) => createClient({ url: url(node), RESP }).connect()));
    await documents(clients);
    await filters(clients, `seen:${RESP}`);
  }
}

run(bothProtocols);
