// valkey-glide with zone affinity. It writes and reads 40 keys.
//
//     node zones-glide.js cluster|list|default ZONE PORT...
//
// `default` is a cluster client without affinity.
'use strict';
const assert = require('node:assert/strict');
const { ClusterScanCursor, GlideClient, GlideClusterClient } = require('@valkey/valkey-glide');

const KEYS = 40;

async function main([kind, zone, ...ports]) {
  const isCluster = kind !== 'list';
  const client = await (isCluster ? GlideClusterClient : GlideClient).createClient({
    addresses: ports.map((port) => ({ host: '127.0.0.1', port: Number(port) })),
    readFrom: { cluster: 'AZAffinity', list: 'AZAffinityReplicasAndPrimary' }[kind],
    clientAz: zone,
    requestTimeout: 60000,
    advancedConfiguration: { connectionTimeout: 60000 },
  });

  for (let i = 0; i < KEYS; i++) {
    await client.set(`key:${i}`, kind + zone);
    assert.equal(await client.get(`key:${i}`), kind + zone);
  }
  // Sums over nodes count each once. The test has one subscriber.
  assert.equal(await client.dbsize(), KEYS);
  if (isCluster) {
    assert.deepEqual(await client.pubsubNumSub(['news']), [{ channel: 'news', numSub: 1 }]);
    await client.customCommand(['CLUSTER', 'INFO'], { route: 'allNodes' });
    const found = new Set();
    for (let cursor = new ClusterScanCursor(), keys; !cursor.isFinished();) {
      [cursor, keys] = await client.scan(cursor);
      keys.forEach((key) => found.add(key));
    }
    assert.equal(found.size, KEYS);
  }
  client.close();
}

main(process.argv.slice(2)).catch((error) => {
  console.error(error);
  process.exit(1);
});
