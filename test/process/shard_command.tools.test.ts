/** How `envelopedb shard` behaves while it waits. Two stand-ins for nodes decide when the work is done. */
import { once } from 'node:events';
import { createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { runCli, startCli } from '../cli/run_cli.ts';
import { freePorts } from './ports.ts';

const status = (settled: string): string =>
  `shards:2\r\nreplicas:1\r\nsplit_bytes:0\r\ndead_ms:0\r\nsplits_left:1\r\nsettled:${settled}\r\n`;

/** @param answer Returns the reply to a SHARD command at a node, or null to drop the connection. */
async function standIns(
  answer: (node: number, command: string) => string | null,
  fields = '',
): Promise<string[]> {
  const ports = await freePorts(2);
  const addresses = ports.map((port, at) => `${at + 1}=127.0.0.1:${port}`).join(' ');
  for (const [at, port] of ports.entries()) {
    const server = createServer((socket) => {
      socket.on('error', () => {});
      socket.on('data', (bytes) => {
        for (const raw of bytes
          .toString()
          .split(/^\*\d+\r\n/m)
          .slice(1)) {
          const command = raw
            .replace(/\$\d+\r\n/g, '')
            .trim()
            .replaceAll('\r\n', ' ');
          const info = `node:${at + 1}\r\nshards:2\r\naddresses:${addresses}\r\n${fields}`;
          const reply = command.startsWith('SHARD') ? answer(at + 1, command) : info;
          if (reply === null) socket.destroy();
          else socket.write(`$${reply.length}\r\n${reply}\r\n`);
        }
      });
    });
    await once(server.listen(port, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
  }
  return ['--node', `127.0.0.1:${ports[0]}`];
}

it('says at Ctrl-C that the cluster carries on', async () => {
  const child = startCli(['shard', 'split', '0', ...(await standIns(() => status('no')))]);
  const exit = once(child, 'exit');
  await once(child.stderr, 'readable');
  child.kill('SIGINT');
  expect(await text(child.stderr)).toMatch(/^splitting: 2 of 3 shards\n.*the cluster carries on/s);
  expect(await exit).toEqual([130, null]);
});

it('warns before a split if nodes have no cluster port', async () => {
  const via = await standIns(() => status('yes'), 'nodes_without_cluster_port:1 2\r\n');
  const { code, stderr } = await runCli(['shard', 'split', 'into', '3', ...via]);
  expect([code, stderr]).toEqual([
    0,
    expect.stringContaining('no cluster port: 1 2. Until all nodes run with --cluster-port'),
  ]);
});

it('goes on at another member, but never sends a halving twice', async () => {
  const received: string[] = [];
  const via = await standIns((node, command) => {
    received.push(`${node} ${command}`);
    return node === 1 ? null : status('yes');
  });
  expect(await runCli(['shard', 'split', 'into', '3', ...via])).toMatchObject({ code: 0 });
  expect(await runCli(['shard', 'split', '0', ...via])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('check whether SHARD split 0 took effect'),
  });
  expect(received).toEqual([
    '1 SHARD split into 3',
    '2 SHARD split into 3',
    '2 SHARD STATUS',
    '1 SHARD split 0',
  ]);
});
