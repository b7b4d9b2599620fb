// socket.io's Redis adapter: three servers, each with one user, whose
// publishers and subscribers are on different nodes.
'use strict';
const assert = require('node:assert/strict');
const { once } = require('node:events');
const http = require('node:http');
const { createAdapter } = require('@socket.io/redis-adapter');
const Redis = require('ioredis');
const { Server } = require('socket.io');
const { io } = require('socket.io-client');
const { url, range, sorted, waitFor, run } = require('./common');

const servers = [], inboxes = [];

async function connect() {
  for (const number of range(3)) {
    const listener = http.createServer().listen(0, '127.0.0.1');
    await once(listener, 'listening');
    const subscriber = new Redis(url(number + 2));
    const server = new Server(listener, {
      adapter: createAdapter(new Redis(url(number)), subscriber),
    });
    await subscriber.ping(); // follows the adapter's subscriptions
    server.on('connection', (socket) => { socket.data.number = number; });
    server.on('who', (answer) => answer(number));
    const user = io(`http://127.0.0.1:${listener.address().port}`);
    const inbox = [];
    user.on('news', (item) => inbox.push(item));
    user.on('vote', (answer) => answer(number));
    await once(user, 'connect');
    servers.push(server);
    inboxes.push(inbox);
  }
}

async function broadcastsArriveInOrder() {
  const items = [...range(200), Buffer.from([0, 255, 13, 10])];
  for (const item of items) servers[0].emit('news', item);
  await waitFor(() => inboxes.every((inbox) => inbox.length >= items.length));
  for (const inbox of inboxes) assert.deepEqual(inbox.splice(0), items);
}

// These count the other servers with PUBSUB NUMSUB.
async function requestsReachEveryServer() {
  const sockets = await servers[1].fetchSockets();
  assert.deepEqual(sorted(sockets.map((s) => s.data.number)), [0, 1, 2]);
  assert.deepEqual(sorted(await servers[1].serverSideEmitWithAck('who')), [0, 2]);
  assert.deepEqual(
    sorted(await servers[2].timeout(60000).emitWithAck('vote')), [0, 1, 2]);
}

async function rooms() {
  const sockets = await servers[0].fetchSockets();
  sockets.find((socket) => socket.data.number === 2).join('room');
  await waitFor(async () => (await servers[1].in('room').fetchSockets()).length);
  servers[1].to('room').emit('news', 'private');
  servers[1].emit('news', 'public');
  await waitFor(() => inboxes.every((inbox) => inbox.includes('public')));
  assert.deepEqual(inboxes, [['public'], ['public'], ['private', 'public']]);
}

run(connect, broadcastsArriveInOrder, requestsReachEveryServer, rooms);
