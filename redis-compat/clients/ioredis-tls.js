// ioredis over TLS as the ACL user `app`, for tests/system/test_acl.py:
// ioredis-tls.js PORT CA CERT KEY
const assert = require('assert');
const { readFileSync } = require('fs');
const imported = require('ioredis');
const Redis = imported.default || imported.Redis || imported;

async function main() {
  const [ca, cert, key] = process.argv.slice(3).map((f) => readFileSync(f));
  const redis = new Redis({
    host: '127.0.0.1', port: Number(process.argv[2]),
    username: 'app', password: 'secret', tls: { ca, cert, key },
  });
  const listener = redis.duplicate();
  const message = new Promise((done) => listener.on('message', (_, m) => done(m)));

  assert.equal(await redis.acl('whoami'), 'app');
  assert.deepEqual(await redis.multi().set('app:io', 1).incr('app:io').exec(),
    [[null, 'OK'], [null, 2]]);
  assert.equal(await redis.eval("return redis.call('get', KEYS[1])", 1, 'app:io'), '2');
  await assert.rejects(redis.get('other'), /NOPERM/);
  await listener.subscribe('app:news');
  await redis.publish('app:news', 'hello');
  assert.equal(await message, 'hello');
  await Promise.all([redis.quit(), listener.quit()]);
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
