/**
 * Drills in which a replica fetches a raft snapshot, a damaged table's keys or a whole state, and meets one setback after another.
 * The fetch must go on after each, and must end although its source stays down. No read may show anything wrong meanwhile.
 */

import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import type { Replica } from '../../../src/replica/replica.ts';
import { type Drill, drill, NODES, othersThan, PATIENCE_MS, RETRY_MS } from '../rigs/drill.ts';
import { send } from '../rigs/pipelines.ts';

/** Each record fills a chunk, so the fetch goes on from long keys and from empty values. */
const KEYS = times(16, (at) => `${'fetched'.padEnd(at % 2 === 0 ? 0 : 300, '_')}${at}`);
const VALUES = KEYS.map((key, at) => (at % 2 === 0 ? key.repeat(40) : ''));
const CHUNKS_BETWEEN_SETBACKS = 2;
const POLL_MS = 1000;

const FETCHES = ['snapshot', 'table', 'state'] as const;
type Fetch = (typeof FETCHES)[number];

const SETBACKS: readonly ((d: Drill, victim: number, source: number, fetch: Fetch) => void)[] = [
  (d, victim, source) => d.inject({ kind: 'reset', node: victim, peer: source }),
  (d, victim) => {
    d.inject({ kind: 'disk-full', node: victim, leftBytes: 0 });
    d.world.advance(RETRY_MS);
    d.inject({ kind: 'disk-free', node: victim });
  },
  (d, _victim, source) => d.restart(source),
  // A node that starts with a damaged table may need a whole state, which would end the repair of that table alone.
  (d, victim, _source, fetch) => fetch === 'table' || d.restart(victim),
  (d, _victim, source) => d.inject({ kind: 'crash', node: source }),
];

export const SCENES = FETCHES.map((fetch) =>
  drill(`the fetch of a ${fetch} goes on after each setback`, (d) => hinder(d, fetch), {
    settings: ['short-log'],
  }),
);

function hinder(d: Drill, fetch: Fetch): void {
  const { t, world } = d;
  const [victim] = world.atlas.minority;
  const values = injure(d, victim, fetch);
  const read = ['READ', 'STALE', 'MAXAGE', '1', 'MGET', ...KEYS];
  const sources: number[] = [];
  const watched = new Set<Replica>();
  let isRecovered = false;
  for (const [done, setback] of SETBACKS.entries()) {
    const replica = d.replica(victim);
    if (!watched.has(replica)) watchChunks(replica, (source) => sources.push(source));
    watched.add(replica);
    sources.length = 0;
    const hasGoneOn = (): boolean => sources.length >= CHUNKS_BETWEEN_SETBACKS;
    for (const endMs = d.nowMs + PATIENCE_MS; !isRecovered && !hasGoneOn();) {
      if (d.nowMs > endMs || world.failed) t.fail(`node ${victim} fetches nothing after ${done} setbacks`);
      // The read also makes the node notice its damage.
      const replies = send(d.connect(victim), read);
      t.state.runUntil(POLL_MS, hasGoneOn);
      isRecovered = replies.length > 0 && !d.isFailure(replies[0]);
      if (isRecovered) t.compare(replies[0], values, read);
    }
    if (isRecovered) break;
    setback(d, victim, sources[sources.length - 1], fetch);
  }
  const { maintenance } = d.replica(victim);
  d.until('the fetch ends', () => maintenance.tableRepair.phase === 'idle' && !maintenance.snapshots.isBusy);
  d.expect(victim, values, read);
  d.expect(victim, 'OK', ['SET', KEYS[0], 'later']);
  world.advance(1);
  d.expect(victim, values.with(0, 'later'), read);
}

/** Leaves the node with something to fetch, and returns the values that it must then have. */
function injure(d: Drill, victim: number, fetch: Fetch): string[] {
  const others = othersThan(victim);
  d.t.state.onFault('kill', [victim]);
  if (d.leader() === victim) d.handOver(others[0]);
  if (fetch === 'snapshot') d.inject({ kind: 'kill', node: victim });
  d.expect(d.leader(), 'OK', ['MSET', ...KEYS.flatMap((key, at) => [key, VALUES[at]])]);
  d.awaitApplied(fetch === 'snapshot' ? others : NODES);
  for (const node of fetch === 'snapshot' ? others : [victim]) d.insist(node, ['FLUSH']);
  // A log is compacted only in its replica's next turn.
  d.expect(d.leader(), 1, ['EXPIRE', KEYS[1], '100000']);
  if (fetch !== 'snapshot') d.awaitApplied([victim]);
  if (fetch === 'snapshot') d.inject({ kind: 'boot', node: victim });
  else d.inject({ kind: 'damage', node: victim, how: 'rot', file: 'table', which: 999, where: 300 });
  if (fetch !== 'state') return VALUES;
  // The node cannot apply a write that depends on its damaged keys.
  const appends = KEYS.map((key) => ['APPEND', key, '+']);
  d.t.compare(
    d.connect(d.leader()).ask(appends),
    VALUES.map(({ length }) => length + 1),
  );
  d.world.advance(1);
  return VALUES.map((value) => `${value}+`);
}

function watchChunks(replica: Replica, onChunk: (source: number) => void): void {
  const step = replica.stepSnapshot.bind(replica);
  replica.stepSnapshot = (from, message) => {
    if ('records' in message && message.number >= 0) onChunk(from);
    step(from, message);
  };
}
