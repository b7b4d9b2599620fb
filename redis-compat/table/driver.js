// ioredis, node-redis and valkey-glide in the table of clients. See ../README.
'use strict';
const readline = require('node:readline');

const [library, mode, ...seeds] = process.argv.slice(2);
const nodes = seeds.map((seed) => seed.split(':')).map(([host, port]) => ({ host, port: +port }));
const SCRIPT = "return redis.call('GET', KEYS[1])";
const say = (...words) => console.log(JSON.stringify(words));
const heard = (text) => say('message', text);
const report = (error) => console.error(String(error));
const versionOf = (name) => JSON.parse(require('node:fs').readFileSync(
  `${process.env.NODE_PATH}/${name}/package.json`)).version;

async function collect(pages) {
  const keys = [];
  for await (const page of pages) keys.push(...page);
  return keys;
}

async function ioredis() {
  const Redis = require('ioredis');
  const inZone = (all) => all.filter((node) => node.options.host === nodes[0].host);
  const scaleReads = { replicas: 'slave', zone: inZone }[mode];
  const connect = (options) => (mode === 'sentinel'
    ? new Redis({ name: 'mymaster', sentinels: nodes })
    : new Redis.Cluster(nodes, { scaleReads, ...options })).on('error', report);
  const client = connect();
  const listener = connect({ shardedSubscribers: true });
  const run = async (batch, key) => (await batch.incr(key).get(key).exec()).map(
    ([error, reply]) => error ? String(error) : reply);

  listener.on('message', (_, text) => heard(text)).on('smessage', (_, text) => heard(text));
  await listener.ping();
  return {
    version: () => versionOf('ioredis'),
    incr: (key) => client.incr(key),
    get: (key) => client.get(key),
    pipeline: (key) => run(client.pipeline(), key),
    multi: (key) => run(client.multi(), key),
    script: (key) => client.eval(SCRIPT, 1, key),
    scan: async (match) => (await Promise.all(
      (client.isCluster ? client.nodes('master') : [client]).map(
        (node) => collect(node.scanStream({ match, count: 100 }))))).flat(),
    subscribe: (channel) => listener.subscribe(channel),
    ssubscribe: (channel) => listener.ssubscribe(channel),
    sunsubscribe: (channel) => listener.sunsubscribe(channel),
    publish: (channel, text) => client.publish(channel, text),
    spublish: (channel, text) => client.spublish(channel, text),
  };
}

async function nodeRedis() {
  const { createCluster, createSentinel } = require('redis');
  const client = mode === 'sentinel'
    ? createSentinel({ name: 'mymaster', sentinelRootNodes: nodes })
    : createCluster({
      rootNodes: nodes.map((socket) => ({ socket })), useReplicas: mode === 'replicas',
    });

  async function* scan(MATCH) {
    let cursor = '0', keys;
    do {
      ({ cursor, keys } = await client.scan(cursor, { MATCH, COUNT: 100 }));
      yield keys;
    } while (cursor !== '0');
  }

  await client.on('error', report).connect();
  return {
    version: () => versionOf('redis'),
    incr: (key) => client.incr(key),
    get: (key) => client.get(key),
    pipeline: (key) => client.multi().incr(key).get(key).execAsPipeline(),
    multi: (key) => client.multi().incr(key).get(key).exec(),
    script: (key) => client.eval(SCRIPT, { keys: [key] }),
    scan: (match) => collect(scan(match)),
    subscribe: (channel) => client.subscribe(channel, heard),
    ssubscribe: (channel) => client.sSubscribe(channel, heard),
    sunsubscribe: (channel) => client.sUnsubscribe(channel),
    publish: (channel, text) => client.publish(channel, text),
    spublish: (channel, text) => client.sPublish(channel, text),
  };
}

async function glide() {
  const { ClusterBatch, ClusterScanCursor, GlideClusterClient, Script } =
    require('@valkey/valkey-glide');
  const client = await GlideClusterClient.createClient({
    addresses: nodes,
    readFrom: { replicas: 'preferReplica', zone: 'AZAffinity' }[mode],
    clientAz: mode === 'zone' ? 'z0' : undefined,
    pubsubSubscriptions: { channelsAndPatterns: {}, callback: (push) => heard(push.message) },
    // The defaults are too short for a busy test machine.
    requestTimeout: 3000,
    advancedConfiguration: { connectionTimeout: 10000 },
  });
  const script = new Script(SCRIPT);
  const run = (isAtomic, key) => client.exec(new ClusterBatch(isAtomic).incr(key).get(key), true);

  async function* scan(match) {
    for (let cursor = new ClusterScanCursor(), keys; !cursor.isFinished();) {
      [cursor, keys] = await client.scan(cursor, { match, count: 100 });
      yield keys;
    }
  }

  return {
    version: () => versionOf('@valkey/valkey-glide'),
    incr: (key) => client.incr(key),
    get: (key) => client.get(key),
    pipeline: (key) => run(false, key),
    multi: (key) => run(true, key),
    script: (key) => client.invokeScript(script, { keys: [key] }),
    scan: (match) => collect(scan(match)),
    subscribe: (channel) => client.subscribeLazy([channel]),
    ssubscribe: (channel) => client.ssubscribeLazy([channel]),
    sunsubscribe: (channel) => client.sunsubscribeLazy([channel]),
    publish: (channel, text) => client.publish(text, channel),
    spublish: (channel, text) => client.publish(text, channel, true),
  };
}

async function main() {
  const verbs = await { ioredis, 'node-redis': nodeRedis, glide }[library]();

  readline.createInterface({ input: process.stdin }).on('line', async (line) => {
    const [id, verb, ...words] = line.split(' ');
    try {
      say(id, await verbs[verb](...words));
    } catch (error) {
      say(id, null, String(error));
    }
  }).on('close', () => process.exit());
}

main();
