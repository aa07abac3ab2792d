/** The entries in a log: WATCH must see those that are not applied yet, and the applied ones must not fill the disk. */

import { commandsOf } from '../../../sim/database/explore/talks/helpers/commands.ts';
import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import { SCRATCH, type Talk } from '../../../sim/database/explore/talks/talk.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import { fileKindOf } from '../../../sim/env/disk/file_kind.ts';
import { NO_ERROR } from '../rigs/cases.ts';
import { PATIENCE_MS } from '../rigs/drill.ts';
import { send } from '../rigs/pipelines.ts';
import { scene } from '../rigs/scene.ts';

/** Each pipeline creates the key `{w}`. */
const CREATORS: readonly (readonly Words[])[] = [
  'SET {w}text v; SET {w} v',
  'MSET {w}text v {w} v',
  'MULTI; GET {w}text; INCR {w}; EXEC',
  'COPY {w}text {w}',
  'RENAME {w}text {w}',
  'LMOVE {w}list {w} LEFT LEFT',
  'SORT {w}list STORE {w}',
  'SUNIONSTORE {w} {w}set',
  'ZUNIONSTORE {w} 1 {w}set',
  'SMOVE {w}set {w} 1',
  "EVAL redis.call('HSET',KEYS[1],1,1) 1 {w}",
].map(commandsOf);
/** Enough for a pipeline to enter the log, and too short for a disk to count as slow. */
const LOGGED_MS = 10;
/** The log may exceed its limit by the segments at its ends. */
const EXTRA_SEGMENTS = 3;
const FILLING_WRITES = 24;

export const SCENES = [
  scene('WATCH sees the writes that wait for the disk', watchUnapplied),
  scene('the log keeps to its limit though nothing is left to flush', overfill, { settings: ['capped-log'] }),
  scene('a log that idle shards share keeps to its limit', overfill, {
    settings: ['capped-log'],
    splits: [8000],
  }),
];

/** A watched key is created and deleted by entries that wait for the disk when EXEC arrives. */
function watchUnapplied(first: Talk): void {
  const { state } = first;
  const [t, writer] = [first.aside(), first.as('creator@1')];
  const { disk } = state.world.machine(1);
  writer.askAll([
    ['SELECT', `${SCRATCH}`],
    ['RPUSH', '{w}list', '1', '2'],
    ['SADD', '{w}set', '1'],
  ]);
  const race = (writes: readonly Words[], expected: null | ['OK']): void => {
    t.expect('OK', ['WATCH', '{w}unwritten', '{w}']);
    disk.setSickness({ of: 'any', delayUs: Number.POSITIVE_INFINITY });
    const written = send(writer.line, ...writes, 'DEL {w}');
    state.world.advance(LOGGED_MS);
    const replies = send(t.line, 'MULTI', 'SET {w}done v', 'EXEC');
    state.world.advance(LOGGED_MS);
    disk.setSickness(null);
    state.runUntil(PATIENCE_MS, () => writer.line.pending.length + t.line.pending.length === 0);
    t.compare(
      written,
      times(writes.length + 1, () => NO_ERROR),
      writes.flat(),
    );
    t.compare(replies, ['OK', 'QUEUED', expected], writes.flat());
  };
  for (const writes of CREATORS) race(writes, null);
  race(
    [
      ['SET', '{w}text', 'v'],
      ['COPY', '{w}', '{w}text'],
      ['SUNIONSTORE', '{w}set', '{w}'],
    ],
    ['OK'],
  );
}

/** The log keeps to its limit, though the writes leave nothing to flush and the other groups are idle. */
function overfill(first: Talk): void {
  const { world } = first.state;
  const { snapshots, segmentBytes } = world.options.tuning;
  const { logBytesMax = 0 } = snapshots;
  const t = first.aside();
  for (let left = FILLING_WRITES; left > 0; left--)
    t.expect(null, ['SET', 'never stored', '_'.repeat(segmentBytes / 2), 'XX']);
  for (const { id, disk } of world.inService())
    first.state.settle(PATIENCE_MS, () => {
      const { length } = disk.files().filter((path) => fileKindOf(path) === 'log');
      const isWithin = length <= logBytesMax / segmentBytes + EXTRA_SEGMENTS;
      return isWithin ? null : { check: 'talk', message: `node ${id} keeps ${length} segments of its log` };
    });
}
