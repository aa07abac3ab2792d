import { createServer } from 'node:net';

const HOST = '127.0.0.1';

/**
 * Ports come from below the ephemeral range, and each test worker has its own band. So nothing takes a port between its
 * choice and its use, or while its node restarts.
 */
const BAND = 500;
const FIRST = 12_000 + BAND * (Number(process.env.VITEST_POOL_ID ?? 0) % 40);
let next = Math.floor(Math.random() * BAND);

/** Returns loopback ports that are currently free. */
export async function freePorts(count: number): Promise<number[]> {
  const ports: number[] = [];
  for (let tried = 0; ports.length < count; tried++) {
    if (tried === BAND) throw new Error(`there are no ${count} free ports from ${FIRST} on`);
    const port = FIRST + (next++ % BAND);
    if (await isFree(port)) ports.push(port);
  }
  return ports;
}

/** Returns the first of `count` consecutive free ports. */
export async function freeRange(count: number): Promise<number> {
  for (let attempt = 0; attempt < 100; attempt++) {
    const ports = await freePorts(count);
    if (ports.every((port, at) => port === ports[0] + at)) return ports[0];
  }
  throw new Error(`there are no ${count} consecutive free ports`);
}

/** Whether nothing listens on the port. */
export function isFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.on('error', () => resolve(false));
    server.listen(port, HOST, () => server.close(() => resolve(true)));
  });
}
