/** Stores written by earlier versions open with all their data. `test/fixtures/make_*.ts` shows how they were made. */

import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, describe, expect, it, onTestFinished } from 'vitest';
import { answerOfReply } from '../../sim/database/spec/answer.ts';
import type { Client } from '../../src/client/client.ts';
import type { ClientReply } from '../../src/client/reply_reader.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { open } from '../../src/index.ts';
import { contents } from '../fixtures/contents.ts';
import { allowedTo, PROBES } from '../fixtures/rights.ts';
import { HELD as ARRAYS } from '../fixtures/with_arrays.ts';
import { HELD as BUNDLES } from '../fixtures/with_bundles.ts';
import { HELD as CHECKSUMS } from '../fixtures/with_checksums.ts';
import { HELD as COLLECTIONS } from '../fixtures/with_collections.ts';
import { HELD as COPIES } from '../fixtures/with_copies.ts';
import { HELD as CORRECTIONS } from '../fixtures/with_corrections.ts';
import { HELD as ERASED } from '../fixtures/with_erased.ts';
import { HELD as EVERYTHING, USERS } from '../fixtures/with_everything.ts';
import { HELD as FINISHED_UPGRADE } from '../fixtures/with_finished_upgrade.ts';
import { HELD as FIRST_RULES } from '../fixtures/with_first_rules.ts';
import { HELD as FIXED_DEADLINES } from '../fixtures/with_fixed_deadlines.ts';
import { HELD as INDEXED_STRINGS } from '../fixtures/with_indexed_strings.ts';
import { HELD as JUMPS } from '../fixtures/with_jumps.ts';
import { exchange, writesOf } from '../fixtures/with_lanes.ts';
import { HELD as LARGE } from '../fixtures/with_large_values.ts';
import { HELD as LATER_TYPES } from '../fixtures/with_later_types.ts';
import { HELD as LOADED_TREES } from '../fixtures/with_loaded_trees.ts';
import { HELD as LONG_STRINGS } from '../fixtures/with_long_strings.ts';
import { HELD as NARROW_PATHS } from '../fixtures/with_narrow_paths.ts';
import { HELD as ORIGINS } from '../fixtures/with_origins.ts';
import { HELD as OWN_ANSWERS } from '../fixtures/with_own_answers.ts';
import { HELD as REDIS_8_COMMANDS } from '../fixtures/with_redis_8_commands.ts';
import { HELD as RESIDENT_VALUES } from '../fixtures/with_resident_values.ts';
import { HELD as RUNS } from '../fixtures/with_runs.ts';
import { HELD as SEARCH } from '../fixtures/with_search.ts';
import { HELD as SECOND_VERSIONS } from '../fixtures/with_second_versions.ts';
import { HELD as SHARDED_COLLECTIONS } from '../fixtures/with_sharded_collections.ts';
import { HELD as SHARDS } from '../fixtures/with_shards.ts';
import { HELD as SHARED_ROUNDS } from '../fixtures/with_shared_rounds.ts';
import { HELD as SKETCHES } from '../fixtures/with_sketches.ts';
import { HELD as SPANNING_SCRIPTS } from '../fixtures/with_spanning_scripts.ts';
import { HELD as STAGED_BITMAPS } from '../fixtures/with_staged_bitmaps.ts';
import { HELD as UNDO } from '../fixtures/with_undo.ts';
import { HELD } from '../fixtures/with_users.ts';
import { HELD as VECTORS } from '../fixtures/with_vectors.ts';
import { IS_LONG } from '../long.ts';
import { eventually, ProcessCluster } from './cluster.ts';

const FIXTURES = fileURLToPath(new URL('../fixtures', import.meta.url));
const COMMITS = readdirSync(FIXTURES, { withFileTypes: true })
  .filter((entry) => existsSync(join(FIXTURES, entry.name, 'embedded')))
  .map(({ name }) => name);

const EXPECTED = contents();

let scratch = '';
let cluster: ProcessCluster | null = null;

afterEach(async () => {
  await cluster?.stop();
  cluster = null;
  rmSync(scratch, { recursive: true, force: true });
});

/** Makes a writable copy of a fixture store. */
function copyOf(commit: string, store: string, to: string): void {
  cpSync(join(FIXTURES, commit, store), to, { recursive: true });
}

async function readAll(client: Client): Promise<Map<string, Map<string, string>>> {
  const all = new Map<string, Map<string, string>>();
  for (const bucket of EXPECTED.keys()) {
    await client.command('USE', bucket);
    const reply = await client.command('RANGE', '-', '+', 'LIMIT', '1000');
    if (reply.type !== 'array') throw new Error(`RANGE was answered with a ${reply.type} reply`);
    const [end, pairs] = reply.items ?? [];
    expect(end).toEqual({ type: 'bulk', value: null });
    const texts = pairs?.type === 'array' ? (pairs.items ?? []).map(textOf) : [];
    const found = new Map<string, string>();
    for (let at = 0; at < texts.length; at += 2) found.set(texts[at] ?? '', texts[at + 1] ?? '');
    all.set(bucket, found);
  }
  return all;
}

function textOf(reply: ClientReply): string {
  return reply.type === 'bulk' && reply.value !== null ? fromUtf8(reply.value) : `a ${reply.type} reply`;
}

/** Sorted, so that a difference is easy to see. */
function sorted(all: ReadonlyMap<string, ReadonlyMap<string, string>>): [string, [string, string][]][] {
  return [...all].map(([bucket, pairs]) => [bucket, [...pairs].sort(([a], [b]) => (a < b ? -1 : 1))]);
}

/** Starts the only node, and connects to it. */
async function start(running: ProcessCluster): Promise<Client> {
  const [port] = running.ports;
  running.start(port);
  const client = await eventually('a node that listens', 20_000, () =>
    running.connect(port).catch(() => null),
  );
  onTestFinished(() => client.close());
  return client;
}

async function prepareWith(commit: string, store: string): Promise<ProcessCluster> {
  cluster = await ProcessCluster.prepare([], 1);
  copyOf(commit, store, join(cluster.directory, `node-${cluster.ports[0]}`));
  return cluster;
}

async function expectAnswers(client: Client, held: readonly (readonly [string, unknown])[]): Promise<void> {
  for (const [line, answer] of held)
    expect([line, answerOfReply(await client.command(...line.split(' ')))]).toEqual([line, answer]);
}

it.each([
  ['with-users', 'edf57ac', [['PING', '!NOAUTH'], ['AUTH ann hers', 'OK'], ...HELD]],
  ['with-vectors', '5dfb6a2', VECTORS],
  ['with-erased', '1f82e6c', ERASED],
  ['with-large-values', 'ebf14a3', LARGE],
  ['with-shards', '7675c81', SHARDS],
  ['with-shards', '4ddefc5', SHARDS],
  ['with-copies', 'ad68abd', COPIES],
  ['with-collections', '84055c5', COLLECTIONS],
  ['with-sharded-collections', '1313660f', SHARDED_COLLECTIONS],
  ['with-second-versions', 'b743bc5', SECOND_VERSIONS],
  ['with-checksums', '36a89e9', CHECKSUMS],
  ['with-bundles', 'e316261', BUNDLES],
  ['with-origins', 'b5c2dc8', ORIGINS],
  ['with-spanning-scripts', 'b5c2dc8', SPANNING_SCRIPTS],
  ['with-later-types', '799ecc1', LATER_TYPES],
  ['with-first-rules', 'fe50d9d5', FIRST_RULES],
  ['with-corrections', '5adacd4a', CORRECTIONS],
  ['with-narrow-paths', '929fed36', NARROW_PATHS],
  ['with-shared-rounds', 'bcc708bf', SHARED_ROUNDS],
  ['with-resident-values', '3580d459', RESIDENT_VALUES],
  ['with-redis-8-commands', '86d87749', REDIS_8_COMMANDS],
  ['with-long-strings', '91b80617', LONG_STRINGS],
  ['with-search', '0ada1514', SEARCH],
  ['with-own-answers', '7b33cfd0', OWN_ANSWERS],
  ['with-jumps', 'd292347e', JUMPS],
  ['with-finished-upgrade', 'ccf32344', FINISHED_UPGRADE],
  ['with-runs', '88b5c37b', RUNS],
  ['with-arrays', '8fd42c24', ARRAYS],
  ['with-loaded-trees', '122c0964', LOADED_TREES],
  ['with-sketches', '01d7d376', SKETCHES],
  ['with-staged-bitmaps', '2f6ffefd', STAGED_BITMAPS],
  ['with-indexed-strings', '2105d1cc', INDEXED_STRINGS],
  ['with-fixed-deadlines', 'd02d85e6', FIXED_DEADLINES],
  ['with-undo', '40b2fa98', UNDO],
] as const)('opens the store %s of commit %s', async (store, commit, held) => {
  await expectAnswers(await start(await prepareWith(commit, store)), held);
});

it('keeps the store with-sharded-collections of commit 1313660f whole through a compaction and a restart', async () => {
  const running = await prepareWith('1313660f', 'with-sharded-collections');
  const client = await start(running);
  await expectAnswers(client, [
    ['FLUSH', 'OK'],
    ['MERGE', 'OK'],
  ]);
  await running.end(running.ports[0], 'SIGKILL');
  const restarted = await start(running);
  await expectAnswers(restarted, SHARDED_COLLECTIONS);
  for (const key of ['x-split', 'x-logged']) {
    const ask = async (line: string) => answerOfReply(await restarted.command(...line.split(' ')));
    expect(await ask(`XPENDING ${key} busy 3 3 1`)).toEqual([['3-1', 'bob', expect.any(Number), 7]]);
    expect(String(await ask(`XINFO CONSUMERS ${key} busy`))).toMatch(
      /^name,ann,pending,2,.*name,bob,pending,2,.*name,idle,pending,0,/,
    );
  }
});

it("answers a driver's repeated writes from the store with-lanes of commit de80ab8", async () => {
  const running = await prepareWith('de80ab8', 'with-lanes');
  const client = await start(running);
  const held = [['MGET put0 put3 n a b', ['x', 'x', '2', '2', '2']]] as const;
  await expectAnswers(client, held);
  const bodies = await exchange(running.ports[0], writesOf(554_846n));
  const sums = bodies.map((body) =>
    body.case === 'transaction' ? body.value.results[0].number : body.case === 'result' && body.value.number,
  );
  expect(sums).toEqual([0n, 1n, 1n, false, 0n, 2n, 2n]);
  await expectAnswers(client, held);
});

describe('a store written by commit 86155f7', () => {
  /** Makes this version rewrite the users and all tables, then restarts the node from them. */
  async function rewrite(running: ProcessCluster, client: Client): Promise<Client> {
    await expectAnswers(client, [
      ['AUTH ann hers', 'OK'],
      ['ACL SETUSER newcomer on nopass ~* +@fast', 'OK'],
      ['FLUSH', 'OK'],
      ['MERGE', 'OK'],
    ]);
    await running.end(running.ports[0], 'SIGKILL');
    return await start(running);
  }

  it('opens with all its data, and keeps it through a compaction and a restart', async () => {
    const running = await prepareWith('86155f7', 'with-everything');
    const client = await start(running);
    await expectAnswers(client, EVERYTHING);
    await expectAnswers(await rewrite(running, client), EVERYTHING);
  });

  it('opens as an embedded store with all its batches, deleted ranges and vectors', async () => {
    scratch = mkdtempSync(join(tmpdir(), 'envelopedb-earlier-'));
    copyOf('86155f7', 'embedded-batches', scratch);
    const db = await open(scratch);
    try {
      for (const name of ['flushed', 'logged']) {
        expect(Object.fromEntries(db.bucket(name).entries())).toEqual({ d: name, e: name });
        const set = db.vectors(name, { dimensions: 2, metric: 'l2' });
        await set.indexed();
        expect(set.size).toBe(300);
        expect(await set.search([100.2, 0], { count: 2 })).toMatchObject([
          { id: 'added', attributes: { name } },
          { id: 'e101' },
        ]);
      }
    } finally {
      await db.close();
    }
  });

  it('gives its users exactly their former rights, also after the users are rewritten', async () => {
    const had: Record<string, string[]> = JSON.parse(
      readFileSync(join(FIXTURES, '86155f7/rights.json'), 'utf8'),
    );
    expect(Object.keys(had)).toEqual(Object.keys(USERS));
    const expectRights = async (client: Client): Promise<void> => {
      for (const [user, probes] of Object.entries(had))
        expect(await allowedTo(client, user), user).toEqual(probes.filter((probe) => PROBES.includes(probe)));
    };
    const running = await prepareWith('86155f7', 'with-everything');
    const client = await start(running);
    if (IS_LONG) await expectRights(client);
    await expectRights(await rewrite(running, client));
  });
});

describe.each(COMMITS)('a store written by commit %s', (commit) => {
  it('opens as an embedded store with all its data, and accepts writes', async () => {
    scratch = mkdtempSync(join(tmpdir(), 'envelopedb-earlier-'));
    copyOf(commit, 'embedded', scratch);
    const found = new Map<string, Map<string, string>>();
    const db = await open(scratch);
    for (const bucket of EXPECTED.keys()) found.set(bucket, new Map(db.bucket(bucket).entries()));
    await db.bucket('later').put('key', 'value');
    await db.close();
    expect(sorted(found)).toEqual(sorted(EXPECTED));
    const again = await open(scratch);
    expect(again.bucket('later').get('key')).toBe('value');
    await again.close();
  });

  it.each([
    ['a standalone server, which was killed', 1],
    ['the nodes of a cluster, one of which was killed', 3],
  ])(
    'opens as %s with all its data, and accepts writes',
    async (_name, nodes) => {
      const running = await ProcessCluster.prepare([], nodes);
      cluster = running;
      for (const [at, port] of running.ports.entries()) {
        copyOf(commit, nodes === 1 ? 'server' : `node-${at + 1}`, join(running.directory, `node-${port}`));
      }
      for (const port of running.ports) running.start(port);
      for (const port of running.ports) {
        const client = await eventually('a node that answers', 20_000, async () => {
          const attempt = await running.connect(port).catch(() => null);
          const reply = await attempt?.command('SET', 'later', 'value');
          if (reply?.type === 'simple') return attempt;
          attempt?.close();
          return null;
        });
        expect(fromUtf8((await client.get('later')) ?? new Uint8Array())).toBe('value');
        await client.command('DEL', 'later');
        expect(sorted(await readAll(client))).toEqual(sorted(EXPECTED));
        client.close();
      }
    },
    120_000,
  );
});
