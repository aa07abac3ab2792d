/** A TCP balancer, which gives each connection to the next node that accepts it. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';

const HOST = '127.0.0.1';

let turn = 0;

/** Returns the balancer's URL. It stops with the current test. */
export async function startBalancer(ports: readonly number[]): Promise<string> {
  const clients = new Set<Socket>();
  const server = createServer({ noDelay: true }, async (client) => {
    clients.add(client);
    client.on('error', () => {}).on('close', () => clients.delete(client));
    const node = await connectToAny(ports);
    if (node === null || client.destroyed) {
      client.destroy();
      node?.destroy();
    } else join(client, node);
  });
  await once(server.listen(0, HOST), 'listening');
  onTestFinished(() => {
    server.close();
    for (const client of clients) client.destroy();
  });
  return `redis://${HOST}:${(server.address() as AddressInfo).port}`;
}

async function connectToAny(ports: readonly number[]): Promise<Socket | null> {
  const first = turn++;
  for (let tried = 0; tried < ports.length; tried++) {
    const node = connect({ host: HOST, port: ports[(first + tried) % ports.length], noDelay: true });
    node.on('error', () => {});
    try {
      await once(node, 'connect');
      return node;
    } catch {
      // That node is down.
    }
  }
  return null;
}

function join(client: Socket, node: Socket): void {
  client.pipe(node).pipe(client);
  client.on('close', () => node.destroy());
  node.on('close', () => client.end());
}
