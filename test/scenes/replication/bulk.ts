/**
 * Runs three nodes with thousands of keys and realistic sizes: several levels, log segments, snapshot chunks and pages. One
 * node is down for a while and needs a snapshot; finally all lose power. Each node must match a reference map, scanned in
 * both directions.
 */

import { type Answer, answerOfResult, isRefusal } from '../../../sim/database/spec/answer.ts';
import type { ClusterRun } from '../../../sim/database/trials/cluster/cluster_run.ts';
import { compareReplicas } from '../../../sim/database/world/checks/replica_equality.ts';
import type { Machine } from '../../../sim/database/world/machine.ts';
import type { SimRandom } from '../../../sim/env/random.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import type { Request } from '../../../src/kv/requests/request.ts';
import { clusterScene } from '../rigs/scene.ts';

const BUCKET = 'b';
const KEYS = 6000;
const BATCHES = 120;
const BATCH_KEYS_MAX = 100;
const VALUE_BYTES_MAX = 400;

export const SCENES = [clusterScene('thousands of keys survive a snapshot and a blackout', writeInBulk)];

function writeInBulk(run: ClusterRun): void {
  const { random, machines } = run;
  const [memtableBytes, segmentBytes] = [random.pick([64, 256]) * 1024, random.pick([64, 256]) * 1024];
  run.hooks.options = () => ({
    log: { segmentBytes, cacheBytes: segmentBytes },
    snapshots: { logTailEntries: 10, bytesPerSecondMax: 100_000_000 },
    store: { memtableBytes },
  });
  const leader = run.start();
  const away = random.pick(machines.filter((machine) => machine !== leader));
  const from = random.below(BATCHES);
  const until = random.between(from, BATCHES);
  const map = new Map<string, string>();
  for (let batch = 0; batch <= BATCHES; batch++) {
    if (batch === from) run.crash(away);
    if (batch === until) run.boot(away);
    ask(run, leader, drawWrite(random, map, batch));
  }
  compare(run, map);
  run.crash(...machines);
  run.boot(...machines);
  compare(run, map);
}

/** Draws a write of many keys, and applies it to the map. */
function drawWrite(random: SimRandom, map: Map<string, string>, batch: number): Request {
  const [first, count] = [random.below(KEYS), random.between(1, BATCH_KEYS_MAX)];
  const nameOf = (number: number): string => `key/${String(number).padStart(8, '0')}`;
  if (random.chance(50)) {
    for (let at = first; at < first + count; at++) map.delete(nameOf(at));
    return {
      type: 'delete-range',
      bucket: BUCKET,
      from: utf8(nameOf(first)),
      to: utf8(nameOf(first + count)),
    };
  }
  const step = random.pick([1, 1, 7, 61]);
  const names = Array.from({ length: count }, (_none, at) => nameOf((first + at * step) % KEYS));
  const keys = names.map(utf8);
  if (random.chance(100)) {
    for (const name of names) map.delete(name);
    return { type: 'delete', bucket: BUCKET, keys };
  }
  const texts = names.map((_name, at) => `${batch}.${at}`.padEnd(random.below(VALUE_BYTES_MAX), '.'));
  for (const [at, name] of names.entries()) map.set(name, texts[at]);
  return { type: 'set-many', bucket: BUCKET, keys, values: texts.map(utf8), condition: 'always' };
}

function ask(run: ClusterRun, machine: Machine, request: Request): Answer {
  const answers: Answer[] = [];
  run.route(machine, request, (result) => answers.push(answerOfResult(result)));
  run.waitFor(`an answer from ${machine.host}`, () => answers.length > 0);
  if (isRefusal(answers[0])) throw new Error(`${machine.host} answers ${request.type} with ${answers[0]}`);
  return answers[0];
}

/** Waits for all nodes to catch up, then scans each of them. */
function compare(run: ClusterRun, map: ReadonlyMap<string, string>): void {
  run.settle();
  const difference = compareReplicas(run.machines);
  if (difference !== null) throw new Error(difference);
  const sorted = [...map].sort(([a], [b]) => (a < b ? -1 : 1));
  for (const machine of run.machines) {
    for (const order of ['ascending', 'descending'] as const) {
      const expected = (order === 'ascending' ? sorted : sorted.toReversed()).flat();
      const found = scan(run, machine, order);
      const at = [...expected, undefined].findIndex((word, place) => word !== found[place]);
      if (at >= 0) throw new Error(`${machine.host} scans ${order}: ${found[at]}, and not ${expected[at]}`);
    }
  }
}

/** Reads all keys and values, page by page. */
function scan(run: ClusterRun, machine: Machine, order: 'ascending' | 'descending'): Answer[] {
  const limit = run.random.pick([500, 5000]);
  const all = { type: 'range', bucket: BUCKET, prefix: utf8(''), limit, answer: 'entries', order } as const;
  const pages: Answer[][] = [];
  for (let from = utf8(''), to: Uint8Array | null = null; ;) {
    const [next, page] = ask(run, machine, { ...all, from, to }) as [string | null, Answer[]];
    pages.push(page);
    // A cursor that does not advance would never end the scan.
    if (next === null || pages.length > KEYS / limit + 1) return pages.flat();
    if (order === 'ascending') from = utf8(next);
    else to = utf8(next);
  }
}
