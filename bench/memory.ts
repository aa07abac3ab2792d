/**
 * Measures a node's memory under almost 10,000 misbehaving clients. They either request a long value and never read it, or
 * send a long SET and never finish it.
 */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { Client } from '../src/client/client.ts';
import { memoryBytes, startCluster } from './servers.ts';

const CONNECTIONS = 9990;
const MIB = 1024 * 1024;
const SECONDS = 25;
const HOST = '127.0.0.1';

const FLOODS = {
  'GET of 8 MiB, never read': Buffer.from('GET long\r\n'),
  '1 MiB of an unfinished SET': Buffer.from(`SET k ${'v'.repeat(MIB)}`),
};

export async function benchMemory(args: readonly string[]): Promise<void> {
  if (args.length > 0) {
    process.stdout.write('Usage: npm run bench -- memory\n');
    return;
  }
  for (const [name, bytes] of Object.entries(FLOODS))
    process.stdout.write(`${name}: ${await flood(bytes)}\n`);
}

async function flood(bytes: Uint8Array): Promise<string> {
  const { ports, pids, stop } = await startCluster(3, ['--memory-bytes', '512MiB']);
  const sockets: Socket[] = [];
  let peak = 0;
  const sampler = setInterval(() => {
    peak = Math.max(peak, ...pids.map(memoryBytes));
  }, 50);
  try {
    const client = await Client.connect({ host: HOST, port: ports[0] });
    await client.set('long', new Uint8Array(8 * MIB));
    while (sockets.length < CONNECTIONS) {
      const socket = connect(ports[0], HOST).pause();
      sockets.push(socket.on('error', () => {}));
      await once(socket, 'connect');
    }
    for (const socket of sockets) socket.write(bytes);
    const other = { writes: 0, failed: 0, longestMs: 0 };
    for (const endMs = performance.now() + 1000 * SECONDS; performance.now() < endMs; await pause(100)) {
      const startMs = performance.now();
      if ((await client.command('INCR', 'n')).type === 'error') other.failed++;
      other.writes++;
      other.longestMs = Math.max(other.longestMs, performance.now() - startMs);
    }
    client.close();
    return `at most ${(peak / MIB).toFixed(0)} MiB a node; of another client's ${other.writes} writes ${other.failed} failed, the slowest took ${other.longestMs.toFixed(0)} ms`;
  } finally {
    clearInterval(sampler);
    for (const socket of sockets) socket.destroy();
    await stop();
  }
}
