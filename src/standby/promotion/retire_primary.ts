/** The steps of a promotion that concern the primary. `kv/retire.ts` says why a switch then loses nothing. */

import { isRetryable } from '../../backup/cluster/remote_tables.ts';
import { type Address, formatAddress } from '../../base/address.ts';
import { EnvelopeError, toError } from '../../base/errors.ts';
import { isInFavourOf, type Retirement } from '../../base/retirement.ts';
import type { Steps } from '../../io/steps.ts';
import type { Plan, PrimaryState, StandbyState } from '../../wire/backup/promotion.ts';
import { PromotionLink } from './promotion_link.ts';
import { addressesIn, inParallel, type PromoteOptions, refused, type Surveyed } from './promotion_parts.ts';

/** A write must reach every node of the standby within this time, before the primary retires. Clients pause about as long. */
const NEAR_MS = 5000;
/** The primary counts as unreachable after this time, which outlasts an election. */
const REACH_MS = 5000;
/** A node that is silent for this long counts as lost. One without a leader answers with an error a little sooner. */
const LOST_MS = 2000;
const POLL_MS = 20;

type Standbys = readonly Surveyed<StandbyState>[];

/**
 * Returns once a node of the standby has a moment at which all groups have retired in its favour. With `isPrimaryLost`, it takes the
 * place of an earlier successor.
 */
export function* retirePrimary(
  addresses: readonly Address[],
  nodes: Standbys,
  heir: Pick<Retirement, 'successor' | 'ids'>,
  options: PromoteOptions,
): Steps<void> {
  const { waitMs, onProgress } = options;
  using link = new PromotionLink(addresses, options, REACH_MS);
  const { retirement } = yield* primaryState(link, nodes[0].state);
  const replaces = retirement !== null && !isInFavourOf(retirement, heir.ids);
  if (replaces) yield* assertGone(retirement, options);
  // An earlier run may have stopped them, when only a node that is gone had the last writes.
  yield* inParallel(options, nodes, (node) => node.link.ask({ type: 'resume' }, waitMs));
  if (retirement === null) yield* awaitNear(link, nodes, options);
  onProgress('retiring the primary');
  try {
    yield* link.ask({ type: 'retire', ...heir, isServing: false, replaces }, waitMs);
  } catch (error) {
    if (!isRetryable(error)) throw error;
    throw refused(`${toError(error).message}. A part of the primary may have retired: repeat the command`);
  }
  onProgress("waiting for the primary's last writes");
  const hasAll = (all: readonly StandbyState[]): boolean =>
    all.some((one) => isInFavourOf(one.retirement, heir.ids));
  const states = yield* poll(nodes, options, waitMs, hasAll);
  if (!hasAll(states))
    throw refused(
      `the primary has retired, but the standby lacks its last writes${causeIn(states)}: repeat the command`,
    );
}

/**
 * Checks the operator's word. Returns false if the primary answers and has retired, since it then still has all writes to give.
 * @throws EnvelopeError `REFUSED` if it may take writes.
 */
export function* isPrimaryLost(
  named: readonly Address[],
  nodes: Standbys,
  options: PromoteOptions,
): Steps<boolean> {
  const known = [...named.map(formatAddress), ...nodes.flatMap(({ state }) => state.primary ?? [])];
  const states = yield* inParallel(options, addressesIn([...new Set(known)]), (address) =>
    stateAt([address], options),
  );
  const running = states.flatMap((state) =>
    state?.role === 'primary' && isPrimaryOf(state, nodes[0].state.moment?.history) ? state : [],
  );
  if (running.some(({ retirement }) => retirement !== null)) return false;
  // The tool may be cut off from a primary that the standby still reaches.
  const isLost = (all: readonly StandbyState[]): boolean =>
    all.every(({ hearsPrimary, retirement }) => hearsPrimary !== true || retirement !== null);
  if (running.length > 0 || !isLost(yield* poll(nodes, options, REACH_MS, isLost)))
    throw refused(
      'the primary still answers: leave out --primary-is-lost, so that no write is lost, or stop all its nodes',
    );
  for (const { state } of nodes) if (state.retirement !== null) yield* assertGone(state.retirement, options);
  return true;
}

/** Two clusters would take writes otherwise. */
function* assertGone({ successor, ids }: Retirement, options: PromoteOptions): Steps<void> {
  const retired = `the primary has retired in favour of ${successor.join()}`;
  if (!options.isPrimaryLost)
    throw refused(`${retired}. If that one is gone for good, say --primary-is-lost`);
  const state = yield* stateAt(addressesIn(successor), options);
  const found = state?.role === 'standby' ? { ids: [state.id] } : state?.promotion?.plan;
  if (isInFavourOf(found, ids)) throw refused(`${retired}, which still answers: use that one, or stop it`);
}

/** Null if no node is at any of the addresses. @throws EnvelopeError `REFUSED` if one is, and does not tell its state. */
function* stateAt(
  addresses: readonly Address[],
  options: PromoteOptions,
): Steps<PrimaryState | StandbyState | null> {
  if (addresses.length === 0) return null;
  const link = new PromotionLink(addresses, options, LOST_MS);
  try {
    return yield* link.ask({ type: 'state' }, 0);
  } catch (error) {
    if (!(error instanceof EnvelopeError)) throw error;
    if (!link.hasMetNode) return null;
    throw refused(`${error.message}. That node runs, and may take writes: stop it, or let this tool in`);
  } finally {
    link.close();
  }
}

/** Returns why the primary could not be told, or null. */
export function* announceSuccessor(
  { retired, history, successor, ids }: Plan,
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
      yield* link.ask({ type: 'retire', successor, ids, isServing: true, replaces: false }, REACH_MS);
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
