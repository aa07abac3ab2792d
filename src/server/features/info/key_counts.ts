/**
 * The counts of INFO's section Keyspace. They are right, or the section is left out.
 *
 * INFO with named sections waits for a census, which is routed as DBSIZE is. A plain INFO must not take long or need a leader, since
 * libraries send it whenever they connect. It shows what this node's replicas can count in one short step.
 */

import { itemsOf } from '../../../kv/requests/division.ts';
import type { Read } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { StateMachine } from '../../../kv/state_machine.ts';
import { printable } from '../../../protocol/arguments.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { HostedGroup } from '../../cluster/groups/hosted_group.ts';
import { routeAside } from '../../cluster/pipeline.ts';
import { shardsWithoutLeader } from '../../cluster/placement/shard_status.ts';
import type { Fetch, Services } from '../feature.ts';

const CENSUS = { type: 'census' } as const satisfies Read;
const NO_ROWS: Result = { type: 'list', items: [] };
/** What a plain INFO may scan in all replicas together, which takes a few milliseconds. */
const QUICK_RECORDS = 4000;
/** How long a plain INFO waits for a follower to apply the latest writes. */
const CATCH_UP_MS = 50;
/** How long `INFO all` waits for the census. A monitor needs the other sections more. */
const ALL_MS = 2000;
/** Plain INFOs cause scans at most 1 % of the time. */
const PAUSE_MS_MIN = 500;
const PAUSE_FACTOR = 100;

type Asker = Pick<ClientState, 'share'>;
const EVERYONE: Asker = { share: null };

export type Counts = Map<string, { readonly keys: number; readonly expiring: number }>;
/** How an INFO asks for the keys: by the section's name, as one of all sections, or by default. */
export type Asking = 'by-name' | 'all' | 'plain' | 'not';

export function askingOf(args: readonly Uint8Array[]): Asking {
  const names = args.map((word) => printable(word).toLowerCase());
  if (names.includes('keyspace')) return 'by-name';
  if (names.includes('all') || names.includes('everything')) return 'all';
  return names.length === 0 || names.includes('default') ? 'plain' : 'not';
}

export class KeyCounts {
  readonly #parts: Pick<Services, 'shards' | 'clock'>;
  /** The census for a client's next INFO. */
  readonly #fetched = new WeakMap<ClientState, Result>();
  /** How many censuses go on although nobody waits for them. */
  #unattended = 0;
  #dueAtMs = Number.NEGATIVE_INFINITY;
  /** The result of the last background count. */
  #counted: Counts | null = null;

  constructor(parts: Pick<Services, 'shards' | 'clock'>) {
    this.#parts = parts;
  }

  /** What the client's INFO must wait for. */
  prepare(client: ClientState, asking: Asking): Fetch | null {
    this.#fetched.delete(client);
    if (asking === 'not') return null;
    if (asking === 'by-name' || (asking === 'all' && this.#mayCountAside()))
      return (done) => this.#fetch(client, asking === 'all' ? ALL_MS : null, done);
    const behind = this.#localGroups(client)?.filter(isBehind) ?? [];
    return behind.length === 0 ? null : (done) => this.#catchUp(behind, done);
  }

  /** The counts, or the error of the census, or null if they cannot be had now. */
  countsFor(client: ClientState): Counts | Result | null {
    // At EXEC, the transaction may have changed what was counted when INFO was queued.
    const isQueued = client.lastCommand !== 'info';
    const fetched = isQueued ? undefined : this.#fetched.get(client);
    this.#fetched.delete(client);
    if (fetched !== undefined) return fetched.type === 'error' ? fetched : sumOf(itemsOf(fetched));
    const groups = this.#localGroups(client);
    if (groups === null || (isQueued && groups.some(isBehind))) return null;
    const rows = quickCensus(
      this.#parts.shards.standby?.machines ?? groups.map(({ stateMachine }) => stateMachine),
    );
    // Many clients send one plain INFO when they connect, so only a second one has the counts kept for later.
    if (rows === null && client.hasAskedInfo) this.#countInBackground(client);
    return rows && sumOf(rows);
  }

  /** The keys of a standby's copy. Many are counted in the background, so the figure may be old, and is null at first. */
  ofStandby(): number | null {
    const { standby } = this.#parts.shards;
    if (!standby?.moment) return null;
    const rows = quickCensus(standby.machines);
    if (rows === null) this.#countInBackground(EVERYONE);
    else this.#counted = sumOf(rows);
    return this.#counted?.values().reduce((sum, { keys }) => sum + keys, 0) ?? null;
  }

  #mayCountAside(): boolean {
    const { shards } = this.#parts;
    const hasLeaders = shards.map.isSplit
      ? shardsWithoutLeader(shards).length === 0
      : shards.first.replica.leader !== null;
    return hasLeaders && this.#unattended === 0;
  }

  #fetch(client: ClientState, waitMs: number | null, done: () => void): void {
    let isLate = false;
    const giveUp = (): void => {
      isLate = true;
      this.#unattended++;
      done();
    };
    const timer = waitMs === null ? null : this.#parts.clock.after(waitMs, giveUp);
    this.#census(client, (result) => {
      if (isLate) this.#unattended--;
      else {
        timer?.cancel();
        this.#fetched.set(client, result);
        done();
      }
    });
  }

  #countInBackground(client: Asker): void {
    const { clock } = this.#parts;
    const startedAtMs = clock.monotonicMs();
    if (startedAtMs < this.#dueAtMs || !this.#mayCountAside()) return;
    this.#unattended++;
    this.#census(client, (result) => {
      if (result.type !== 'error' && client.share === null) this.#counted = sumOf(itemsOf(result));
      const nowMs = clock.monotonicMs();
      this.#unattended--;
      this.#dueAtMs = nowMs + Math.max(PAUSE_MS_MIN, PAUSE_FACTOR * (nowMs - startedAtMs));
    });
  }

  #census(client: Asker, done: (result: Result) => void): void {
    const { shards, clock } = this.#parts;
    const led = this.#ledGroups(client);
    const next = ([group, ...rest]: readonly HostedGroup[], sum: Result): void => {
      if (group === undefined || sum.type === 'error') done(sum);
      // The router waits while a transaction holds locks in the shard.
      else
        group.router.route([CENSUS], ([rows = NO_ROWS]) => {
          const more: Result = { type: 'list', items: [...itemsOf(sum), ...itemsOf(rows)] };
          clock.later(() => next(rest, rows.type === 'error' ? rows : more));
        });
    };
    if (led === null) routeAside(shards, CENSUS, done);
    else next(led, NO_ROWS);
  }

  #catchUp(groups: readonly HostedGroup[], done: () => void): void {
    let left = groups.length;
    const timer = this.#parts.clock.after(CATCH_UP_MS, () => {
      left = 0;
      done();
    });
    for (const { replica } of groups)
      replica.confirmThrough(0, () => {
        if (--left !== 0) return;
        timer.cancel();
        done();
      });
  }

  /** Cluster clients add up the masters' counts, so a master counts only what it leads. Null if the client gets the whole cluster's count. */
  #ledGroups({ share }: Asker): HostedGroup[] | null {
    const { map } = this.#parts.shards;
    if (share === null || !map.isSplit) return null;
    return map.all.flatMap(({ hosted }) => (hosted?.replica.isLeader ? hosted : []));
  }

  /** The replicas that hold the client's keys. Null unless all are on this node and keep up. */
  #localGroups(client: ClientState): HostedGroup[] | null {
    const { map, first } = this.#parts.shards;
    const all = map.isSplit ? map.all.map(({ hosted, isCurrent }) => (isCurrent ? hosted : null)) : [first];
    const groups = this.#ledGroups(client) ?? all;
    return groups.every(servesReads) ? groups : null;
  }
}

function servesReads(group: HostedGroup | null): group is HostedGroup {
  if (group === null) return false;
  const { replica } = group;
  return (
    replica.servesReads && !replica.isStopped && !replica.isInstalling && replica.maintenance.refusal === null
  );
}

/** A follower's last entries may have been acknowledged already. */
function isBehind({ replica, log }: HostedGroup): boolean {
  return !replica.isLeader && log.lastIndex > replica.appliedIndex;
}

function quickCensus(machines: readonly StateMachine[]): Result[] | null {
  const rows: Result[] = [];
  for (const stateMachine of machines) {
    const read = stateMachine.readLong(CENSUS, 0);
    if (read === 'due' || !('step' in read)) return null;
    const result = read.step(Math.ceil(QUICK_RECORDS / machines.length));
    if (result === null) read.cancel();
    if (result?.type !== 'list') return null;
    rows.push(...result.items);
  }
  return rows;
}

function sumOf(rows: readonly Result[]): Counts {
  const counts: Counts = new Map();
  for (const row of rows) {
    const [name, keys, expiring] = itemsOf(row);
    if (name.type !== 'word' || keys.type !== 'count' || expiring.type !== 'count') continue;
    const before = counts.get(name.word) ?? { keys: 0, expiring: 0 };
    counts.set(name.word, { keys: before.keys + keys.count, expiring: before.expiring + expiring.count });
  }
  return counts;
}
