/** `envelopedb changes` and the library's iterator, against a real server. */
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { type ChangesOptions, changes } from '../../src/index.ts';
import type { Words } from '../../src/protocol/kind_exchange.ts';
import { eventsOfLines } from '../changes/rebuilt_keys.ts';
import { contentOf, linkTo, RealRedis, range, sampleData } from '../exchange/real_redis.ts';
import { HAS_REDIS_8 } from '../kinds/beside_redis.ts';
import { scratchFolder } from '../scratch_folder.ts';
import { ChangesProcess, runChanges } from './changes_process.ts';
import { eventually, ProcessCluster } from './cluster.ts';
import { freePorts } from './ports.ts';

let cluster: ProcessCluster;
let node: string;
const ask = (...commands: Words[]) => linkTo(cluster.ports).ask(commands);

beforeAll(async () => {
  cluster = await ProcessCluster.prepare([], 1);
  cluster.start(cluster.ports[0]);
  await cluster.allAnswer();
  node = `127.0.0.1:${cluster.ports[0]}`;
});
beforeEach(async () => void (await ask(['FLUSHALL'])));
afterAll(() => cluster.stop());

it('waits for the reader of its output, ends with it, and leaves no copy behind', async () => {
  await ask(...range(40).map((at) => ['SET', `k${at}`, 'x'.repeat(50_000)]));
  const TMPDIR = scratchFolder();
  const copies = (): string[] => readdirSync(TMPDIR).filter((name) => name.startsWith('.envelopedb'));
  const [port] = await freePorts(1);
  const stream = new ChangesProcess([node, '--admin-port', `${port}`], { ...process.env, TMPDIR });
  await once(stream.child.stdout, 'readable');
  // The port answers while the output is stuck.
  const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  expect(metrics).toMatch(/^envelopedb_changes_lag_seconds [\d.]+$/m);
  expect((await fetch(`http://127.0.0.1:${port}/readyz`)).status).toBe(200);
  expect([stream.errors, copies()]).toEqual([expect.not.stringContaining('following'), [expect.any(String)]]);
  stream.child.stdout.destroy();
  expect(await stream.ended).toMatchObject({ code: 0 });
  expect(copies()).toEqual([]);
});

it('goes on after SIGTERM without a repeat, and keeps a second stream out of its directory', async () => {
  const folder = scratchFolder();
  const words = [node, '--data', `${folder}/data`, '--prefix', 'a', '--prefix', 'b'];
  await ask(['MSET', 'a', '1', 'c', '1']);
  const stream = new ChangesProcess([...words, '--to', `${folder}/events`]);
  await stream.says('following');
  await ask(['SET', 'b', '2']);
  const events = () => eventsOfLines(readFileSync(`${folder}/events`, 'utf8'));
  await eventually('the event', 60_000, async () => events().length === 2 || null);
  expect(await runChanges(...words)).toEqual({ code: 1, errors: expect.stringContaining('in use') });
  expect(await stream.end('SIGTERM')).toMatchObject({ code: 0 });
  await ask(['DEL', 'a']);
  const last = new ChangesProcess([...words, '--once']);
  expect([...events(), ...eventsOfLines(await text(last.child.stdout))]).toMatchObject([
    { op: 'snapshot', key: 'a', after: '1' },
    { op: 'create', key: 'b', after: '2' },
    { op: 'delete', key: 'a', before: '1' },
  ]);
});

it.runIf(HAS_REDIS_8)('makes Redis equal to the cluster, with every type and expiry', async () => {
  const redis = await RealRedis.start();
  const words = [node, '--data', scratchFolder(), '--to', redis.url];
  const data = sampleData();
  await ask(...data.slice(0, 200));
  expect(await runChanges(...words, '--once')).toMatchObject({ code: 0 });
  await ask(...data.slice(200));
  expect(await runChanges(...words, '--finish')).toMatchObject({ code: 0 });
  expect(await contentOf(redis.link)).toEqual(await contentOf(linkTo(cluster.ports)));
});

it('the iterator gives an event again until the next has been asked for', async () => {
  await ask(['MSET', 'a', '1', 'b', '2', 'c', '3']);
  const options: ChangesOptions = { node, data: scratchFolder() };
  const take = async (count: number): Promise<string[]> => {
    const keys: string[] = [];
    for await (const { key } of changes(options))
      if (keys.push(fromUtf8(key ?? new Uint8Array())) === count) break;
    return keys;
  };
  expect([await take(2), await take(2)]).toEqual([
    ['a', 'b'],
    ['b', 'c'],
  ]);

  const ending = new AbortController();
  const iterator = changes({ ...options, signal: ending.signal });
  await iterator.next();
  const waiting = iterator.next();
  ending.abort('enough');
  await expect(waiting).rejects.toBe('enough');
  await ask(['SET', 'd', '4']);
  expect(await take(1)).toEqual(['d']);
});

it("the iterator refuses somebody else's directory", async () => {
  const data = scratchFolder();
  mkdirSync(`${data}/tables`);
  await expect(changes({ node, data }).next()).rejects.toThrow("neither empty nor a change stream's");
});
