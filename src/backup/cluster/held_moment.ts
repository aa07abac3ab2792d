/**
 * Gets one moment straight from a cluster: tables that the nodes hold, and the log from those tables to a cut.
 *
 * The cut is taken as soon as the tables are held, and the few entries between them are fetched at once. So the nodes need not
 * keep their log while the tables are read, however long that takes.
 */

import type { Address } from '../../base/address.ts';
import type { Steps } from '../../io/steps.ts';
import type { Index } from '../../log/entry.ts';
import { GROUP } from '../../tools/inspect/new_store.ts';
import { type EntryRun, type MarkedEntry, unpackEntries } from '../../wire/backup/history_transfer.ts';
import { ANY_HISTORY } from '../../wire/backup/table_transfer.ts';
import { again, type Cut, coversAllSlots, type Replica } from './cut_taker.ts';
import type { HeldGroup, HeldTables, HoldingParts } from './held_tables.ts';
import { readLog } from './log_reader.ts';
import { isRetryable } from './remote_tables.ts';

/** A step of the cut is repeated at this pace and this often, which outlasts an election. */
const RETRY_MS = 50;
const ATTEMPTS_MAX = 20;

export interface MomentParts extends HoldingParts {
  /** The node that the user named. */
  readonly from: Address;
  readonly tables: HeldTables;
}

export interface HeldMoment {
  /** The first group, then the shards. */
  readonly groups: readonly HeldGroup[];
  /** Null if the tables are the moment. In `runs`, a parent's split comes before the entries of its child. */
  readonly log: { readonly cut: Cut; readonly runs: readonly EntryRun[] } | null;
}

/** @throws EnvelopeError `CONNECTION` if a later call may succeed; `REPLY` */
export function* holdMoment(parts: MomentParts): Steps<HeldMoment> {
  const { cuts, tables, from } = parts;
  // Any index of a single group is a cut. The tool then needs no other node, and the cluster writes nothing.
  const first = yield* tables.holdAt(ANY_HISTORY, new Map([[GROUP, { address: from }]]));
  if (coversAllSlots(first)) return { groups: first, log: null };

  const { history, groups: all } = yield* insist(parts, () => cuts.findGroups());
  // The order is stable, so that the next backup meets the same tables.
  const rank = ({ address, node }: Replica): number => (address === from ? 0 : node);
  const groups = yield* tables.hold(history, all, rank);
  const cut = yield* insist(parts, () => cuts.take());
  if (cut.history !== history) throw again('the cluster was replaced');
  const runs: EntryRun[] = [];
  for (const end of cut.entries) {
    const held = groups.find(({ group }) => group === end.group);
    runs.push(...(yield* readRuns(parts, history, held?.index, end)));
  }
  return { groups, log: { cut, runs } };
}

/** @param after Undefined for a shard that was split off after the tables were held. */
function* readRuns(
  parts: MomentParts,
  history: string,
  after: Index | undefined,
  { group, index: to }: MarkedEntry,
): Steps<EntryRun[]> {
  const runs: EntryRun[] = [];
  for (let from = after === undefined ? 0 : after + 1; from <= to;) {
    const reading = insist(parts, (attempt) => readLog(parts, { history, group, from, to }, attempt));
    const piece = yield* parts.tables.paced(reading, 0);
    if (typeof piece === 'string') throw again(piece);
    const { firstIndex, entries } = piece;
    runs.push({ group, firstIndex, entries });
    from = firstIndex + unpackEntries(entries, firstIndex).length;
  }
  return runs;
}

function* insist<Value>({ waits }: MomentParts, steps: (attempt: number) => Steps<Value>): Steps<Value> {
  for (let attempt = 1; ; attempt++) {
    try {
      return yield* steps(attempt);
    } catch (error) {
      if (!isRetryable(error) || attempt === ATTEMPTS_MAX) throw error;
    }
    yield* waits.pause(RETRY_MS);
  }
}
