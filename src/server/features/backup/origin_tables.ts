/**
 * A promoted cluster's **origin**: the tables with which its groups began. With them and the log, a follower of the predecessor
 * misses no write of the successor. The promotion leaves links to them in a directory, which the node deletes once it is of no use.
 */

import { EnvelopeError } from '../../../base/errors.ts';
import { SLOTS } from '../../../codec/slots.ts';
import { readCheckedFile, replaceCheckedFile } from '../../../directory/checked_file.ts';
import { ORIGIN_DIRECTORY, removeInSteps, shardDirectory } from '../../../directory/paths.ts';
import type { Timer } from '../../../io/clock.ts';
import type { Disk } from '../../../io/disk.ts';
import { runSteps, type Steps } from '../../../io/steps.ts';
import { shardOfGroup } from '../../../kv/shard/shard_group.ts';
import type { TableEntry } from '../../../lsm/manifest.ts';
import { readState, tablePath } from '../../../lsm/store_files.ts';
import { type Plan, planText } from '../../../wire/backup/promotion.ts';
import type { KeptGroup } from '../../../wire/backup/table_transfer.ts';
import type { ShardContext } from '../../cluster/shards/shard_context.ts';
import { readPromotion } from '../../cluster/system_keys.ts';
import { type HistorySource, KEEP_LOG_MS } from './history_source.ts';

const LIST_FILE = 'ORIGIN';
const VERSION = 1;
const CHECK_MS = 5000;

export interface OriginGroup extends Pick<KeptGroup, 'group' | 'end' | 'index'> {
  readonly tables: readonly TableEntry[];
}

interface List {
  /** As `planText`. The node's other files may have been replaced since. */
  readonly plan: string;
  readonly groups: readonly OriginGroup[];
}

/** Gives the node in `directory` its origin. @param from Has the files of that node, which has never run. @throws DiskError */
export function* keepOrigin(disk: Disk, from: string, directory: string, plan: Plan): Steps<void> {
  const to = `${directory}/${ORIGIN_DIRECTORY}`;
  const shards = plan.positions.map(({ group }) => shardOfGroup(group));
  const groups: OriginGroup[] = [];
  for (const [at, { group }] of plan.positions.entries()) {
    const [source, target] = [from, to].map((path) => `${shardDirectory(path, shards[at])}/tables`);
    if (!disk.exists(source)) continue;
    const { flushedIndex: index, tables } = readState(disk, source);
    disk.makeDirectory(target);
    for (const { number } of tables) disk.link(tablePath(source, number), tablePath(target, number));
    yield (done) => disk.syncDirectory(target, done);
    groups.push({ group, end: shards[at + 1] ?? SLOTS, index, tables });
  }
  yield* replaceCheckedFile(disk, `${to}/${LIST_FILE}`, VERSION, {
    plan: planText(plan),
    groups,
  } satisfies List);
}

export class OriginTables {
  readonly directory: string;
  /** Empty if there is no origin. */
  #groups: readonly OriginGroup[] = [];
  readonly #shards: ShardContext;
  readonly #history: HistorySource;
  readonly #isDiskShort: () => boolean;
  /** On the wall clock. */
  #untilMs = 0;
  #holders = 0;
  #timer: Timer | null = null;
  #whyStop: Error | null = null;

  constructor(shards: ShardContext, history: HistorySource, isDiskShort: () => boolean) {
    this.directory = `${shards.options.directory}/${ORIGIN_DIRECTORY}`;
    this.#shards = shards;
    this.#history = history;
    this.#isDiskShort = isDiskShort;
    if (!shards.options.disk.exists(this.directory)) return;
    this.#load();
    this.#checkLater();
  }

  usableGroups(): readonly OriginGroup[] {
    const lacksLog = ({ group, index }: OriginGroup): boolean =>
      (this.#history.groupOf(group)?.log.firstIndex ?? 0) > index + 1;
    const isOver = this.#shards.options.clock.wallMs() >= this.#untilMs;
    if (isOver || this.#isDiskShort() || this.#groups.some(lacksLog)) this.drop();
    return this.#groups;
  }

  /** Keeps the files until the returned function is called. */
  hold(): () => void {
    this.#holders++;
    return () => void this.#holders--;
  }

  /** No further follower gets it. */
  drop(): void {
    this.#groups = [];
  }

  stop(): void {
    this.#timer?.cancel();
    this.#whyStop = new Error('the node is stopping');
  }

  #load(): void {
    const { disk, clock } = this.#shards.options;
    try {
      const list = readCheckedFile<List>(disk, `${this.directory}/${LIST_FILE}`, VERSION);
      const plan = readPromotion(this.#shards)?.plan;
      if (plan === undefined || planText(plan) !== list.plan) return;
      this.#groups = list.groups;
      this.#untilMs = (plan.heldAtMs ?? plan.timeMs) + KEEP_LOG_MS.continuous;
      if (clock.wallMs() < this.#untilMs) this.#history.keepLog(this.#untilMs - clock.wallMs());
    } catch (error) {
      // Other nodes have the origin too.
      if (!(error instanceof EnvelopeError)) throw error;
    }
  }

  #checkLater(): void {
    const { disk, clock } = this.#shards.options;
    this.#timer = clock.after(CHECK_MS, () => {
      if (this.usableGroups().length > 0 || this.#holders > 0) this.#checkLater();
      else
        runSteps(
          removeInSteps(disk, this.directory),
          clock,
          () => this.#whyStop,
          ({ ok }) => ok || this.#whyStop !== null || this.#checkLater(),
        );
    });
  }
}
