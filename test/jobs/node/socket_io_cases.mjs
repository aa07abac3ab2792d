// What socket.io's Redis adapter does across two servers.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, onTestFinished } from 'vitest';
import { until } from '../failover_run.ts';

/** Starts a server whose adapter uses the node at `url`, or with `Cluster` starts there. */
export async function startServer(load, adapterName, url, clientName = 'Redis') {
  const { Redis, Cluster } = load('ioredis');
  const [publisher, subscriber] = [0, 1].map(() =>
    clientName === 'Redis' ? new Redis(url) : new Cluster([url]),
  );
  const http = createServer();
  const adapter = load('@socket.io/redis-adapter')[adapterName](publisher, subscriber);
  const io = new (load('socket.io').Server)(http, { adapter });
  onTestFinished(async () => {
    await io.close();
    await Promise.all([publisher.quit(), subscriber.quit()]);
  });
  io.on('connection', (socket) => socket.join(socket.handshake.auth.room));
  await once(http.listen(0, '127.0.0.1'), 'listening');
  /** Connects a client, and returns its id and the list of the news that it gets. */
  const join = async (room) => {
    const client = load('socket.io-client').io(`ws://127.0.0.1:${http.address().port}`, {
      auth: { room },
      forceNew: true,
      transports: ['websocket'],
    });
    onTestFinished(() => client.close());
    const news = [];
    client.on('news', (text) => news.push(text)).on('question', (answer) => answer(room));
    await once(client, 'connect');
    // The reply comes after those to the adapter's subscriptions.
    await subscriber.ping();
    return { id: client.id, news };
  };
  return { io, join };
}

export const SOCKET_IO_CASES = {
  async 'broadcasts to all clients, and to a room'(here, there) {
    const [near, red, blue] = [await here.join('blue'), await there.join('red'), await there.join('blue')];
    here.io.to('red').emit('news', 'for red');
    here.io.emit('news', 'for all');
    await until(() => {
      expect([near.news, red.news, blue.news]).toEqual([['for all'], ['for red', 'for all'], ['for all']]);
    });
  },

  async 'fetches the sockets of both servers, and collects their answers'(here, there) {
    const clients = [await here.join('red'), await there.join('blue')];
    const sockets = await here.io.fetchSockets();
    expect(sockets.map(({ id }) => id).sort()).toEqual(clients.map(({ id }) => id).sort());
    expect((await there.io.timeout(60_000).emitWithAck('question')).sort()).toEqual(['blue', 'red']);
  },
};
