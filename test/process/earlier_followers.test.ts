/** The backups of 2.0.0 are restored, and its followers go on from where they were. See `fixtures/make_followers.ts`. */
import { cpSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { itemsOf, textOf } from '../../src/display/replies.ts';
import { EARLY, LATE } from '../fixtures/with_followers.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { stoppedAfterTest } from './stopped_after_test.ts';

const ALL = { ...EARLY, ...LATE };

async function prepare() {
  const cluster = stoppedAfterTest(await ProcessCluster.prepare([], 1));
  const pathOf = (name: string): string => join(cluster.directory, name);
  cpSync(join(import.meta.dirname, '../fixtures/2105d1cc/followers'), cluster.directory, { recursive: true });
  return { cluster, pathOf, own: pathOf(`node-${cluster.ports[0]}`) };
}

async function serves(cluster: ProcessCluster, held: Record<string, string>): Promise<void> {
  cluster.start(cluster.ports[0]);
  await cluster.allAnswer();
  using client = await cluster.connect(cluster.ports[0]);
  const expected = ['0', held.a, held.b, held.c ?? ''].join();
  await eventually(expected, 60_000, async () => {
    const reply = await client.command('MGET', 'in-base', 'a', 'b', 'c');
    return itemsOf(reply).map(textOf).join() === expected || null;
  });
}

it('a killed node opens', async () => {
  const { cluster, pathOf, own } = await prepare();
  cpSync(pathOf('node'), own, { recursive: true });
  await serves(cluster, ALL);
});

it.each([
  ['backup', EARLY],
  ['history', ALL],
])('a %s is restored', async (name, held) => {
  const { cluster, pathOf } = await prepare();
  await cluster.run('restore', pathOf(name), cluster.directory, '--peers', `127.0.0.1:${cluster.ports[0]}`);
  await serves(cluster, held);
});

it('a standby goes on without a new base', async () => {
  const { cluster, pathOf, own } = await prepare();
  cpSync(pathOf('standby'), own, { recursive: true });
  const copies = () => readdirSync(join(own, 'standby/copy')).filter((name) => name.startsWith('copy'));
  const before = copies();
  cluster.options = ['--standby-of', pathOf('history')];
  await serves(cluster, ALL);
  expect([before.length, copies()]).toEqual([1, before]);
});

it('a stream goes on without a snapshot', async () => {
  const { cluster, pathOf } = await prepare();
  const output = await cluster.run('changes', pathOf('history'), '--data', pathOf('stream'), '--once');
  const events = (output.match(/^\{.*/gm) ?? []).map((line) => JSON.parse(line));
  const late = events.filter(({ after }) => after.startsWith('late'));
  expect(late.map(({ key, before, after }) => [key, before, after]).sort()).toEqual([
    ['a', EARLY.a, LATE.a],
    ['c', undefined, LATE.c],
  ]);
});
