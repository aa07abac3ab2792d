/** An export shows one instant. Writers run on simulated nodes between any two of its commands. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { setTinySizes } from '../../src/base/sizes.ts';
import { EXPORT_LOST } from '../../src/protocol/export_stream.ts';
import { ANSWER_LAPSE_MS } from '../../src/replica/open_answers.ts';
import type { Link } from '../../src/tools/exchange/export_run.ts';
import { Instant, type InstantOptions } from '../../src/tools/exchange/read_instant.ts';
import { commandsOfEntry, toBuffer } from '../../src/tools/exchange/record.ts';
import { STANDBY, StandbyRig } from '../server/standby/rig.ts';
import { keyIn, ShardRig } from '../shards/rig.ts';
import { linkThrough } from './simulated_link.ts';

const JOBS = Array.from({ length: 40 }, (_none, at) => `job${at}`);
/** The lists are the first and the last key, in different shards. */
const [FIRST, LAST] = [keyIn(0, 2, 'a'), keyIn(1, 2, 'z')];
const OPTIONS: InstantOptions = { scope: 'BUCKET', prefix: Buffer.alloc(0), warn: expect.fail };

beforeEach(() => setTinySizes(['export-piece-bytes', 'export-stream-part-bytes', 'export-step-records']));
afterEach(() => setTinySizes([]));

function start(shards = 1): ShardRig {
  const rig = new ShardRig(3);
  if (shards === 2) rig.operate('SHARD SPLIT AT 8192');
  const strings = JOBS.flatMap((name) => [name, name.repeat(5)]);
  rig.client().pipeline(['RPUSH', FIRST, ...JOBS], ['MSET', ...strings]);
  return rig;
}

async function open(link: Link, options: Partial<InstantOptions> = {}): Promise<Instant> {
  return (await Instant.open(link, { ...OPTIONS, ...options }, async () => null)).instant;
}

/** Each record as its bucket and its command. */
async function linesOf(instant: Instant): Promise<string[]> {
  const pages = await Array.fromAsync(instant.pages());
  await instant.close();
  return pages.flatMap(({ bucket, records }) =>
    records
      .flatMap((record) => ('words' in record ? [record.words.map(toBuffer)] : commandsOfEntry(record)))
      .map((words) => `${bucket} ${words.join(' ')}`),
  );
}

const jobsIn = (lines: readonly string[]): string[] =>
  lines.filter((line) => line.includes(' RPUSH ')).flatMap((line) => line.split(' ').slice(3));

describe.each([1, 2])('with %i shards', (shards) => {
  it('has each job once, and all keys in order, while jobs move between two lists', async () => {
    const rig = start(shards);
    const mover = rig.client(2);
    // These are still in flight when the export begins.
    const move = (): void => mover.send(`LMOVE ${FIRST} ${LAST} LEFT RIGHT`, `SET job39 moved`);
    const lines = await linesOf(await open(linkThrough(rig.connect(1), move)));
    expect(jobsIn(lines).sort()).toEqual(JOBS.toSorted());
    expect(rig.client().ask(`LLEN ${LAST}`)).toBeGreaterThan(5);
    const keys = lines.map((line) => line.split(' ')[2]);
    expect(keys).toEqual(keys.toSorted());
    expect(new Set(keys.filter((key) => key.startsWith('job'))).size).toBe(JOBS.length);
  });

  it('has all databases in their order, whatever happens to them later', async () => {
    const rig = start(shards);
    const writer = rig.client();
    writer.pipeline('FLUSHALL', 'USE db10', 'SET b 1 PXAT 4102444800123', 'USE db2', 'JSON.SET c $ [1]');
    writer.pipeline('SET d [1]', 'USE other', 'SET a 1');
    const instant = await open(linkThrough(rig.connect(1)), { scope: 'DATABASES' });
    writer.pipeline('FLUSHALL', 'USE db3', 'SET late 1');
    rig.operate('SHARD SPLIT AT 4096');
    expect(await linesOf(instant)).toEqual([
      'db2 DEL c',
      'db2 JSON.SET c $ [1]',
      'db2 SET d [1]',
      'db10 SET b 1 PXAT 4102444800123',
    ]);
  });

  it('goes on through a failover, also at another node, and fails if its own node stops', async () => {
    const rig = start(shards);
    const leader = rig.leader();
    const [own, other] = [1, 2, 3].filter((id) => id !== leader);
    let link = linkThrough(rig.connect(own));
    const moving: Link = { send: (commands) => link.send(commands), ask: (commands) => link.ask(commands) };
    const [kept, lost] = [await open(moving), await open(moving)];
    rig.kill(leader);
    rig.run(3000);
    expect(rig.client(other).ask(`DEL ${FIRST}`)).toBe(1);
    link = linkThrough(rig.connect(other));
    expect(jobsIn(await linesOf(kept))).toEqual(JOBS);
    rig.boot(leader);
    rig.kill(own);
    rig.run(3000);
    await expect(linesOf(lost)).rejects.toThrow(EXPORT_LOST);
  });
});

it('keeps the rules between series as they were, without those whose other end had gone', async () => {
  const rig = start(2);
  const writer = rig.client();
  const [source, target] = [keyIn(0, 2, 't'), keyIn(1, 2, 't')];
  writer.pipeline(...[source, target, 'tgone', 'outside'].map((key) => `TS.CREATE ${key}`));
  for (const key of [target, 'tgone', 'outside'])
    writer.ask(`TS.CREATERULE ${source} ${key} AGGREGATION max 60`);
  writer.pipeline('DEL tgone', 'TS.CREATE tgone');
  const instant = await open(linkThrough(rig.connect(1)), { prefix: Buffer.from('t') });
  writer.ask(`DEL ${target}`);
  const links = (await linesOf(instant)).filter((line) => line.includes('TS.SETLINKS'));
  expect(links.map((line) => line.replaceAll(/ -1,\S+/g, '')).sort()).toEqual(
    [
      `default TS.SETLINKS ${source} RULES ${target} max 60 0 outside max 60 0`,
      `default TS.SETLINKS ${target} SOURCE ${source} RULES`,
    ].sort(),
  );
});

it('shows a user only its keys and buckets, and an export only to who has opened it', async () => {
  const rig = start(2);
  const admin = rig.client();
  admin.pipeline(
    'USE db1',
    'SET job1 hidden',
    'ACL SETUSER ann on >secret ~job1 ~job2 resetbuckets bucket:default +@connection +@read',
  );
  const [ann, other] = [linkThrough(rig.connect(1)), linkThrough(rig.connect(1))];
  await ann.ask([['AUTH', 'ann', 'secret']]);
  expect(await linesOf(await open(ann, { scope: 'DATABASES' }))).toEqual(
    ['job1', 'job2'].map((key) => `default SET ${key} ${key.repeat(5)}`),
  );
  const name: number[] = admin.ask(['EXPORTS', 'OPEN', 'BUCKET', '']).slice(0, 2);
  const read = [['EXPORTS', 'READ', ...name.map(String), '0', '1']];
  await expect(ann.ask(read)).rejects.toThrow(EXPORT_LOST);
  // The latest piece may be asked for again.
  expect(await other.ask(read)).toEqual(await other.ask(read));
  const own = await open(ann);
  admin.ask('ACL SETUSER ann resetkeys ~job1');
  await expect(linesOf(own)).rejects.toThrow(EXPORT_LOST);
});

it('begins again if what belongs to no key has changed around the instant', async () => {
  const versions = ['old', 'new', 'new'];
  const { rest } = await Instant.open(linkThrough(start().connect(1)), OPTIONS, async () => versions.shift());
  expect([rest, versions]).toEqual(['new', []]);
});

it('frees its state when nobody reads it', async () => {
  const rig = new ShardRig(1);
  const instant = await open(linkThrough(rig.connect(1)));
  rig.run(ANSWER_LAPSE_MS + 11_000);
  await expect(linesOf(instant)).rejects.toThrow(EXPORT_LOST);
});

it("reads a standby's moment", async () => {
  const rig = new StandbyRig(2);
  rig.client().ask(['RPUSH', FIRST, ...JOBS]);
  rig.catchUp();
  const instant = await open(linkThrough(rig.connect(STANDBY)));
  rig.client().ask(`DEL ${FIRST}`);
  rig.catchUp();
  expect(jobsIn(await linesOf(instant))).toEqual(JOBS);
});
