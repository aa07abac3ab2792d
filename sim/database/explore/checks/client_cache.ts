/** The cache of a client with CLIENT TRACKING. It keeps what the client reads until that is invalidated. At rest, all of it must be current. */

import { addTo } from '../../../../src/base/add_to.ts';
import { nameOf } from '../../model/database.ts';
import { matches, type Reply } from '../../model/reply.ts';
import { commandsIn, hasScript, hasTrait, isWords } from '../../model/request.ts';
import { parse } from '../../model/table.ts';
import type { Call } from '../../world/oracle/call.ts';
import { executeAt } from '../../world/oracle/explain.ts';
import { liveIn } from '../../world/oracle/timeline.ts';
import type { Failure } from '../../world/result.ts';
import type { RunState } from '../run/state.ts';

export interface Tracking {
  readonly mode: 'all' | 'optin' | 'optout' | 'bcast';
  readonly prefixes: readonly string[];
  readonly isNoLoop: boolean;
  /** The connection that gets the invalidations. */
  readonly target: { readonly hearsInvalidations: boolean };
  /** Its id, or 0 if that is the client's own. */
  readonly redirect: number;
}

export class ClientCache {
  readonly tracking: Tracking;
  readonly #state: RunState;
  /** The reads of each key. */
  readonly #reads = new Map<string, { readonly call: Call; readonly reply: Reply }[]>();
  /** By key. Null stands for all keys. */
  readonly #invalidatedAtUs = new Map<string | null, number>();

  constructor(state: RunState, tracking: Tracking) {
    this.#state = state;
    this.tracking = tracking;
  }

  /** @param opting Whether CLIENT CACHING came just before the call. */
  onAnswer(call: Call, reply: Reply, opting: 'opted' | 'plain'): void {
    const { mode, prefixes, isNoLoop, redirect } = this.tracking;
    const { action } = call.request;
    const commands = commandsIn(action).map(parse);
    const written = commands.flatMap(({ row, keys }) => (row.access === 'write' ? keys : []));
    if (isNoLoop) this.invalidate(written);
    if (call.hasFailed || (opting === 'opted') !== (mode === 'optin') || !runsAllCommands(call)) return;
    for (const key of commands.flatMap(({ row, keys }) => (row.traits.includes('blocks') ? [] : keys))) {
      // On another connection, an invalidation may overtake the reply.
      const isOvertaken =
        redirect !== 0 && [key, null].some((one) => (this.#invalidatedAtUs.get(one) ?? -1) >= call.startUs);
      const isCovered = mode !== 'bcast' || prefixes.some((prefix) => key.startsWith(prefix));
      if (isCovered && !isOvertaken && !written.includes(key)) addTo(this.#reads, key, { call, reply });
    }
  }

  invalidate(keys: readonly string[] | null): void {
    if (keys === null) this.#reads.clear();
    for (const key of keys ?? []) this.#reads.delete(key);
    for (const key of keys ?? [null]) this.#invalidatedAtUs.set(key, this.#state.nowUs);
  }

  /** Names a read that the client would still believe, though its key has changed. */
  staleRead(): Failure | null {
    const { timeline, latest } = this.#state.oracle;
    for (const [key, reads] of this.tracking.target.hearsInvalidations ? this.#reads : []) {
      for (const { call, reply } of reads) {
        const name = nameOf(call.request.database, key);
        const hasChangedSince = (position: number | null): boolean =>
          liveIn(timeline.at(Math.max(0, position ?? 0)), name) !== liveIn(timeline.latest, name);
        // A change while the read was in flight counts only if the reply does not show it.
        const isOutdated = (): boolean =>
          isWords(call.request.action) &&
          call.keys?.length === 1 &&
          !DEPENDS_ON_MORE.test(call.request.action[0]) &&
          !matches(executeAt(call, timeline, latest()), reply);
        if (hasChangedSince(call.end) || (hasChangedSince(call.position) && isOutdated()))
          return { check: 'tracking', message: `${key} has changed, and was not invalidated since ${call}` };
      }
    }
    return null;
  }
}

/** Their answers change with the time, or with other keys. */
const DEPENDS_ON_MORE = /TTL|^(XINFO|XPENDING|SORT)/;

/** Whether a successful answer proves that each command has read its keys in the request's database. */
function runsAllCommands({ request: { action, rules } }: Call): boolean {
  if ('guards' in action) return false;
  return !hasScript(action) || (rules === undefined && !hasTrait(action, 'only-in-script'));
}
