/** `envelopedb shard` against a real node, and the options that go with shards. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { defaultsOf } from '../../src/cli/args.ts';
import { claimClusterSize } from '../../src/cli/cluster_size.ts';
import { configure } from '../../src/cli/config.ts';
import { type HostOptions, startNode } from '../../src/cli/host.ts';
import { checkNode, NODE_COMMANDS } from '../../src/cli/node_commands.ts';
import { tuningOf } from '../../src/cli/settings.ts';
import { runDrain, runShard } from '../../src/cli/shard.ts';
import { Client } from '../../src/client/client.ts';
import { freePorts } from '../process/ports.ts';

const [CLUSTER, NODE] = NODE_COMMANDS;

function scratch(): string {
  const directory = mkdtempSync(join(tmpdir(), 'envelopedb-shard-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

it('warns of scripts before the first split only, waits for the shards, and passes refusals on', async () => {
  const [port] = await freePorts(1);
  const self = { host: '127.0.0.1', port };
  const place = { type: 'founder', id: 1, members: [self], directory: scratch() } as const;
  const asPrimary = (): HostOptions => ({
    ...place,
    clear: false,
    logLevel: 'silent',
    flags: { zone: 'a' },
    asPrimary,
    hasPeers: true,
  });
  const running = await startNode(asPrimary());
  onTestFinished(() => new Promise((resolve) => running.stop(() => resolve())));
  const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => stderr.mockRestore());
  const said = (): string => stderr.mock.calls.splice(0).join('');
  const options = { node: `127.0.0.1:${port}`, waits: true };
  const shard = (line: string): Promise<string> => runShard(line.split(' '), options);
  const client = await Client.connect(self);
  onTestFinished(() => client.close());

  expect(await shard('list')).toContain('has no shards');
  await expect(shard('rebalance')).rejects.toThrow('has no shards');
  await client.command('EVAL', "redis.call('set', KEYS[1], 1) redis.call('set', KEYS[2], 1)", '2', 'a', 'b');
  expect(await shard('split into 2')).toMatch(/^2 shards, settled\n.*\n1 +up +2 +2 +a\n$/s);
  expect(said()).toMatch(/"What a split changes".*\nwarning: node 1 has cross_slot_scripts:1\./);
  expect(await runShard(['split', 'at', '100'], { ...options, waits: false })).toContain('carries on');
  expect(said()).toMatch(/^warning: these nodes have no cluster port[^\n]*\n$/);
  expect(await shard('set split-bytes 2GiB')).toBe('split-bytes is 2GiB\n');
  expect(await shard('status')).toContain('split-bytes 2GiB, dead-ms 10min');
  await expect(shard('move 0 1 2')).rejects.toThrow('there is no node 2');
  await expect(runDrain('1', { ...options, cancels: false })).rejects.toThrow('only 0 nodes would remain');
});

it.each([
  ['merge', "unknown action 'merge'"],
  ['list 1', 'takes no argument'],
  ['split', 'takes into COUNT'],
  ['split into many', 'takes into COUNT'],
  ['move 0 1', 'takes SHARD FROM TO'],
  ['set colour 1', 'takes replicas N'],
  ['set dead-ms 1GiB', 'it may have a unit: h, min'],
])('refuses shard %s before it connects', async (line, why) => {
  await expect(runShard(line.split(' '), { node: '', waits: true })).rejects.toThrow(why);
});

it.each([
  [{ replicas: 2 }, '--replicas needs --shards'],
  [{ shards: 2, replicas: 4 }, 'more than the 3 nodes'],
  [{ port: 65_533, nodes: 4 }, 'would pass port 65535'],
])('refuses a cluster with %o', async (values, why) => {
  await expect(checkNode(CLUSTER, { ...defaultsOf(CLUSTER.options), ...values })).rejects.toThrow(why);
});

it('takes a zone of one word from the environment', () => {
  const zoneOf = (ENVELOPEDB_ZONE: string) =>
    tuningOf(configure(NODE, { values: defaultsOf(NODE.options), given: [] }, { ENVELOPEDB_ZONE }).values)
      .zone;
  expect([zoneOf(''), zoneOf('eu-1a\r')]).toEqual([undefined, 'eu-1a']);
  expect(() => zoneOf('a,b')).toThrow('zone takes');
});

it('changes the number of nodes of a cluster only with --clear', () => {
  const data = scratch();
  const claim = (nodes: number) => () => claimClusterSize({ data, port: 1, nodes, clear: false });
  claim(3)();
  expect(readdirSync(data)).toEqual([]);
  for (const port of [1, 2, 3]) mkdirSync(join(data, `node-${port}`));
  expect(claim(5)).toThrow('holds a cluster of 3 nodes, not 5');
  claimClusterSize({ data, port: 1, nodes: 2, clear: true });
  expect(claim(3)).toThrow('holds a cluster of 2 nodes, not 3');
  expect(claim(2)).not.toThrow();
});
