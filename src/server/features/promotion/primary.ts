/** A primary's part in a planned switch: it proves that a standby follows it, retires, and says so to those who wait. */

import { EnvelopeError, type Outcome } from '../../../base/errors.ts';
import { isInFavourOf, type Retirement } from '../../../base/retirement.ts';
import { utf8 } from '../../../codec/bytes.ts';
import { SLOTS } from '../../../codec/slots.ts';
import { RETIRED_FILE } from '../../../directory/paths.ts';
import { replaceFile } from '../../../io/replace_file.ts';
import { countOf, itemsOf } from '../../../kv/requests/division.ts';
import { type RequestOf, SYSTEM_BUCKET } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { HISTORY_KEY } from '../../../wire/backup/history_transfer.ts';
import { PROBE_KEY, type PrimaryState, type PromotionRequest } from '../../../wire/backup/promotion.ts';
import type { HostedGroup } from '../../cluster/groups/hosted_group.ts';
import { routeAside } from '../../cluster/pipeline.ts';
import type { Shard } from '../../cluster/shards/shard.ts';
import { call, type Task } from '../../cluster/shards/shard_calls.ts';
import type { Shards } from '../../cluster/shards.ts';
import { readPromotion, readSystemKey } from '../../cluster/system_keys.ts';

export class Primary {
  readonly #shards: Shards;
  #hasNoted = false;
  #isStopped = false;

  constructor(shards: Shards) {
    this.#shards = shards;
  }

  /** As far as this node's replica of the first group knows. */
  get retirement(): PrimaryState['retirement'] {
    const { options, first } = this.#shards;
    return (options.standby === undefined && first.stateMachine.state.retirement) || null;
  }

  answer(request: PromotionRequest, done: (outcome: Outcome<unknown>) => void): void {
    if (request.type !== 'revisions') this.#shards.calls.start(this.#answer(request), done);
    else
      routeAside(this.#shards, request, (result) =>
        done(failureOf(result) ?? { ok: true, value: itemsOf(result).map(countOf) }),
      );
  }

  onGroup({ stateMachine }: HostedGroup): void {
    stateMachine.onRetirement = () => this.onRetirement(this.retirement ?? stateMachine.state.retirement);
    if (stateMachine.state.retirement !== undefined) stateMachine.onRetirement();
  }

  onRetirement(retirement: Retirement | undefined): void {
    const shards = this.#shards;
    const known = shards.retirement;
    // The node may have heard from the successor before its replicas.
    if (retirement === undefined || (known?.isServing && isInFavourOf(known, retirement.ids))) return;
    shards.retirement = retirement;
    shards.options.clock.later(() => {
      if (this.#isStopped || shards.retirement === null) return;
      shards.onRetirement();
      if (shards.retirement.isServing) this.#note(shards.retirement);
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  *#answer(request: PromotionRequest): Task<Outcome<unknown>> {
    const { first, map } = this.#shards;
    if (request.type === 'probe') {
      const place = { bucket: SYSTEM_BUCKET, key: utf8(PROBE_KEY) };
      const result = yield* call(first, { type: 'set', ...place, value: utf8(request.word) });
      const ticks = yield map.all.map((target) => ({ target, batch: [{ type: 'tick' }] }) as const);
      return firstFailureOf([result, ...ticks.flat()]) ?? { ok: true, value: null };
    }
    if (request.type === 'retire') return yield* this.#retire(request);
    if (request.type !== 'state')
      return { ok: false, error: new EnvelopeError('REFUSED', 'this node is not a standby') };
    return this.#state();
  }

  /** From this node's replica, since a node that was promoted before the others has no leader. */
  #state(): Outcome<PrimaryState> {
    const { options, peers } = this.#shards;
    const history = readSystemKey(this.#shards, HISTORY_KEY);
    if (history === undefined)
      return { ok: false, error: new EnvelopeError('CONNECTION', 'this node is stopping, or being rebuilt') };
    const value: PrimaryState = {
      role: 'primary',
      address: options.members.length === 0 ? peers.address : null,
      history,
      retirement: this.retirement,
      promotion: readPromotion(this.#shards),
    };
    return { ok: true, value };
  }

  /** The first group decides between two successors. Each group answers where its slots end, which reveals the shards that have split from it. Later ones inherit its record. */
  *#retire(write: RequestOf<'retire'>): Task<Outcome<unknown>> {
    const { first, map } = this.#shards;
    const result = yield* call(first, write);
    const failure = failureOf(result);
    if (failure !== null) return failure;
    const retired = new Set<Shard>();
    let ends = write.isServing ? [] : [countOf(result)];
    for (;;) {
      for (const end of ends) if (end < SLOTS) map.learn(end);
      const targets = ends.length === 0 ? [] : map.all.filter((shard) => !retired.has(shard));
      if (targets.length === 0) return { ok: true, value: null };
      const results = (yield targets.map((target) => ({
        target,
        batch: [{ ...write, replaces: true }],
      }))).flat();
      const failed = firstFailureOf(results);
      if (failed !== null) return failed;
      for (const shard of targets) retired.add(shard);
      ends = results.map(countOf);
    }
  }

  /** Lets the node become a standby at its next start, without a word from the operator. */
  #note(retirement: Retirement): void {
    const { disk, directory, logger } = this.#shards.options;
    if (this.#hasNoted) return;
    this.#hasNoted = true;
    const successor = retirement.successor.join();
    logger.log('warn', 'retired', { successor });
    // After a failure the node only needs `--set-aside`.
    replaceFile(disk, directory, RETIRED_FILE, utf8(`${successor}\n`), () => {});
  }
}

function firstFailureOf(results: readonly Result[]): Outcome<never> | null {
  return results.map(failureOf).find((failure) => failure !== null) ?? null;
}

/** Every request may be repeated, so all failures of the cluster pass. */
function failureOf(result: Result): Outcome<never> | null {
  if (result.type !== 'error') return null;
  const isPassing = ['unavailable', 'overloaded', 'unknown'].includes(result.code);
  return { ok: false, error: new EnvelopeError(isPassing ? 'CONNECTION' : 'REFUSED', result.message) };
}
