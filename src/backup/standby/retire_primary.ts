/** The steps of a promotion that concern the primary. `kv/retire.ts` says why a switch then loses nothing. */

import type { Address } from '../../base/address.ts';
import { EnvelopeError, toError } from '../../base/errors.ts';
import type { Steps } from '../../io/steps.ts';
import type { Plan, PrimaryState, StandbyState } from '../../wire/backup/promotion.ts';
import { isRetryable } from '../cluster/remote_tables.ts';
import { PromotionLink } from './promotion_link.ts';
import { addressesIn, inParallel, type PromoteOptions, refused, type Surveyed } from './promotion_parts.ts';

/** A write must reach every node of the standby within this time, before the primary retires. Clients pause about as long. */
const NEAR_MS = 5000;
/** The primary counts as unreachable after this time, which outlasts an election. */
const REACH_MS = 5000;
/** The check of `--primary-is-lost` delays a failover by at most twice this. */
const LOST_MS = 1000;
const POLL_MS = 20;

type Standbys = readonly Surveyed<StandbyState>[];

/** Returns once a node of the standby has a moment at which all groups have retired in its favour. */
export function* retirePrimary(
  addresses: readonly Address[],
  nodes: Standbys,
  successor: readonly string[],
  options: PromoteOptions,
): Steps<void> {
  const { waitMs, onProgress } = options;
  const link = new PromotionLink(addresses, options, REACH_MS);
  const assertOwn = (named: readonly string[]): void => {
    if (named.some((one) => successor.includes(one))) return;
    throw refused(
      `the primary has retired in favour of ${named.join()}. If that standby is gone for good, say --primary-is-lost`,
    );
  };
  try {
    const primary = yield* primaryState(link, nodes[0].state);
    if (primary.retirement === null) yield* awaitNear(link, nodes, options);
    else assertOwn(primary.retirement.successor);
    onProgress('retiring the primary');
    try {
      yield* link.ask({ type: 'retire', successor, isServing: false }, waitMs);
    } catch (error) {
      if (!isRetryable(error)) throw error;
      throw refused(`${toError(error).message}. A part of the primary may have retired: repeat the command`);
    }
    onProgress("waiting for the primary's last writes");
    const states = yield* poll(nodes, options, waitMs, (all) => all.some((one) => one.successor !== null));
    const named = states.find((state) => state.successor !== null)?.successor;
    if (named) assertOwn(named);
    else
      throw refused(
        `the primary has retired, but the standby lacks its last writes${causeIn(states)}: repeat the command`,
      );
  } finally {
    link.close();
  }
}

/** @throws EnvelopeError `REFUSED` if this standby's primary takes writes. */
export function* assertPrimaryIsLost(
  addresses: readonly Address[],
  standby: StandbyState,
  options: PromoteOptions,
): Steps<void> {
  if (addresses.length === 0) return;
  const link = new PromotionLink(addresses, options, LOST_MS);
  try {
    const state = yield* link.ask({ type: 'state' }, 0);
    if (state.role !== 'primary' || !isPrimaryOf(state, standby.moment?.history)) return;
    yield* link.ask({ type: 'probe', word: '' }, 0);
  } catch (error) {
    if (error instanceof EnvelopeError) return;
    throw error;
  } finally {
    link.close();
  }
  throw refused(
    `the primary at ${link.name} still takes writes: leave out --primary-is-lost, so that none is lost, or stop it`,
  );
}

/** Returns why the primary could not be told, or null. */
export function* announceSuccessor(
  { retired, history }: Plan,
  successor: readonly string[],
  options: PromoteOptions,
): Steps<string | null> {
  if (retired === null) return null;
  const addresses = options.primary.length > 0 ? options.primary : addressesIn(retired);
  if (addresses.length === 0) return 'its address is unknown: give it with --primary';
  const link = new PromotionLink(addresses, options, REACH_MS);
  try {
    const state = yield* link.ask({ type: 'state' }, REACH_MS);
    // A later repeat may find a standby or another cluster there.
    if (state.role === 'primary' && isPrimaryOf(state, history))
      yield* link.ask({ type: 'retire', successor, isServing: true }, REACH_MS);
    return null;
  } catch (error) {
    if (error instanceof EnvelopeError) return error.message;
    throw error;
  } finally {
    link.close();
  }
}

function* primaryState(link: PromotionLink, standby: StandbyState): Steps<PrimaryState> {
  try {
    const state = yield* link.ask({ type: 'state' }, REACH_MS);
    if (state.role === 'primary' && isPrimaryOf(state, standby.moment?.history)) return state;
    throw refused(`${link.name} is not the primary of this standby: name one of its nodes with --primary`);
  } catch (error) {
    throw isRetryable(error) ? unreachable(error) : error;
  }
}

function unreachable(error: unknown): Error {
  return refused(
    `the primary does not answer (${toError(error).message}). Name its other nodes with --primary. ` +
      'If it is lost, make sure that it stays stopped, and say --primary-is-lost: the writes that the standby lacks are then lost',
  );
}

/** A backup adds digits to the name if the cluster's log does not continue its history. */
function isPrimaryOf({ history }: PrimaryState, followed: string | undefined): boolean {
  return history !== null && followed?.startsWith(history) === true;
}

/** A copy of the primary's directory has the same history, so only a write shows that the standby follows this very cluster. */
function* awaitNear(primary: PromotionLink, nodes: Standbys, options: PromoteOptions): Steps<void> {
  const { clock, random, waitMs, onProgress } = options;
  yield* inParallel(options, nodes, ({ link }) => link.ask({ type: 'flush' }, waitMs));
  for (const endMs = clock.monotonicMs() + waitMs; ;) {
    const word = `${random.below(2 ** 32)} ${random.below(2 ** 32)}`;
    try {
      yield* primary.ask({ type: 'probe', word }, REACH_MS);
    } catch (error) {
      throw isRetryable(error) ? unreachable(error) : error;
    }
    const states = yield* poll(nodes, options, NEAR_MS, (all) => all.every(({ probe }) => probe === word));
    const late = nodes.filter((_node, at) => states[at].probe !== word).map(({ link }) => link.name);
    if (late.length === 0) return;
    const why = `a write to ${primary.name} has not reached ${late.join()} within ${NEAR_MS / 1000} s${causeIn(states)}`;
    if (clock.monotonicMs() >= endMs)
      throw refused(`${why}. Nothing has changed: repeat this once it has caught up`);
    onProgress(`waiting for the standby to catch up: ${why}`);
  }
}

/** Returns the nodes' states once they meet the condition, or the time is up. */
function* poll(
  nodes: Standbys,
  options: PromoteOptions,
  forMs: number,
  condition: (states: readonly StandbyState[]) => boolean,
): Steps<StandbyState[]> {
  const { clock, waitMs } = options;
  for (const endMs = clock.monotonicMs() + forMs; ;) {
    const states = yield* inParallel(options, nodes, function* ({ link }) {
      const state = yield* link.ask({ type: 'state' }, waitMs);
      if (state.role === 'standby') return state;
      throw refused(`another promotion has taken ${link.name}`);
    });
    if (condition(states) || clock.monotonicMs() >= endMs) return states;
    yield (done) => clock.after(POLL_MS, () => done(null));
  }
}

function causeIn(states: readonly StandbyState[]): string {
  const trouble = states.find((state) => state.trouble !== null)?.trouble;
  return trouble ? ` (${trouble})` : '';
}
