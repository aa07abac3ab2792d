/** Errors that make `--join` fail at once. `test/process/join_waits` covers the ones that it retries. */
import { createServer, type Server } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { askToJoin } from '../../src/cli/joining.ts';

let server: Server | null = null;

afterEach(() => {
  server?.close();
});

/** Joins through a fake node that sends these replies, one per command. */
async function join(host: string, ...replies: readonly string[]): Promise<unknown> {
  const left = [...replies];
  const listening = createServer((socket) => {
    socket.on('error', () => {});
    socket.on('data', () => socket.write(left.shift() ?? '-ERR asked too often\r\n'));
  });
  server = listening;
  await new Promise<void>((resolve) => listening.listen(0, '127.0.0.1', resolve));
  const { port } = listening.address() as { port: number };
  return await askToJoin({ identity: 7, via: { host: '127.0.0.1', port }, self: { host, port: 9004 } });
}

function bulk(text: string): string {
  return `$${text.length}\r\n${text}\r\n`;
}

it('a joining node gets its node id and the cluster id', async () => {
  const info = bulk('cluster:77\r\nleader_address:127.0.0.1:9001\r\n');
  expect(await join('127.0.0.1', info, ':4\r\n')).toEqual({ node: 4, cluster: 77 });
});

it('joining fails when the group refuses the node permanently', async () => {
  const refusal =
    '-ERR 127.0.0.1:9004 is node 3 already, with another data directory: remove node 3 first\r\n';
  await expect(join('127.0.0.1', bulk('cluster:77\r\n'), refusal)).rejects.toMatchObject({
    code: 'JOIN',
    message: expect.stringContaining('remove node 3 first'),
  });
});

it('joining fails when the address does not belong to a node', async () => {
  await expect(join('127.0.0.1', bulk('redis_version:7\r\n'))).rejects.toThrow(
    'does not say to which cluster',
  );
});

it('joining fails when the other nodes could not reach the new one', async () => {
  const info = bulk('cluster:77\r\nleader_address:db-1.example:9001\r\n');
  await expect(join('127.0.0.1', info, ':4\r\n')).rejects.toThrow(
    'the nodes of the group are on other machines (db-1.example:9001 leads) and cannot reach 127.0.0.1:9004: say with --host',
  );
  expect(await join('db-4.example', info, ':4\r\n')).toMatchObject({ node: 4 });
});
