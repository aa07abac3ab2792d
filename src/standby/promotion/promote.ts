/**
 * Promotes a standby. The tool stores nothing, so after any failure the same call goes on.
 *
 * 1. Unless the operator says that the primary is lost, it retires (`retire_primary.ts`).
 * 2. Every node **holds** at its last moment.
 * 3. The **plan** takes each group's highest index among them. Two cuts need not be ordered, but each has all that its entries depend on, and so has their union.
 * 4. Every node **prepares** its new directory. The tool carries to it the entries that only others have.
 * 5. Every node **commits**, and restarts as a member. Once one has, its plan is the only one.
 * 6. The retired primary sends its proxies to the new cluster.
 *
 * The new cluster's number is a hash of the plan. So nodes that two tools have given different plans refuse each other.
 */

import { titleOf } from '../../backup/cluster/log_reader.ts';
import { type Address, formatAddress, isLoopback, isSameAddress, isWildcard } from '../../base/address.ts';
import { EnvelopeError } from '../../base/errors.ts';
import { isInFavourOf } from '../../base/retirement.ts';
import type { Steps } from '../../io/steps.ts';
import {
  type Carried,
  type HeldPosition,
  type Lack,
  type Plan,
  planText,
  type StandbyState,
} from '../../wire/backup/promotion.ts';
import { PromotionLink } from './promotion_link.ts';
import { addressesIn, inParallel, type PromoteOptions, refused, type Surveyed } from './promotion_parts.ts';
import { announceSuccessor, isPrimaryLost, retirePrimary } from './retire_primary.ts';

/** A node answers its state at once. */
const SURVEY_MS = 3000;
/** The node has taken the connection. */
const IS_SLOW = /no answer (within|to the login)/;
const POLL_MS = 20;
const CONVERSION_POLL_MS = 200;

export interface Promoted {
  readonly plan: Plan;
  /** Why the retired primary does not know yet that its successor serves, or null. */
  readonly unannounced: string | null;
  /** The primary had refused the standby's login, so a change of the users may be among the lost writes. */
  readonly wasLockedOut: boolean;
}

/** @throws EnvelopeError */
export function* promote(options: PromoteOptions): Steps<Promoted> {
  const links: PromotionLink[] = [];
  try {
    const nodes = yield* survey(options, links);
    const standbys = nodes.filter(isStandby).filter(({ state }) => state.committed === null);
    const plan = committedPlanOf(nodes) ?? (yield* makePlan(standbys, options));
    options.onProgress('preparing the nodes');
    const others = (node: Surveyed): Surveyed[] => standbys.filter((one) => one !== node);
    yield* inParallel(options, standbys, (node) => prepare(node, others(node), plan, options));
    options.onProgress('starting the cluster');
    yield* inParallel(options, nodes, (node) => commit(node, plan, options));
    const wasLockedOut = standbys.some(({ state }) => state.isLockedOut);
    const unannounced = yield* announceSuccessor(plan, options);
    yield* inParallel(options, options.without, (address) => resumeLeftOut(address, plan, options));
    return { plan, wasLockedOut, unannounced };
  } finally {
    for (const link of links) link.close();
  }
}

/** An earlier run may have stopped it, and it would never follow the new cluster. */
function* resumeLeftOut(address: Address, plan: Plan, options: PromoteOptions): Steps<void> {
  using link = new PromotionLink([address], options, SURVEY_MS);
  try {
    const state = yield* link.ask({ type: 'state' }, 0);
    if (state.role === 'standby' && !plan.ids.includes(state.id)) yield* link.ask({ type: 'resume' }, 0);
  } catch (error) {
    // It is probably down.
    if (!(error instanceof EnvelopeError)) throw error;
  }
}

/** Lets the nodes of an unfinished promotion follow again. @throws EnvelopeError */
export function* cancelPromotion(options: PromoteOptions): Steps<void> {
  const links: PromotionLink[] = [];
  try {
    const nodes = yield* survey(options, links);
    if (committedPlanOf(nodes) !== null)
      throw refused('a node has been promoted already: run the command without --cancel to finish that');
    yield* inParallel(options, nodes, ({ link }) => link.ask({ type: 'resume' }, options.waitMs));
  } finally {
    for (const link of links) link.close();
  }
}

/** Finds all nodes, in the order of their ids. */
function* survey(options: PromoteOptions, links: PromotionLink[]): Steps<Surveyed[]> {
  const { without, waitMs, clock } = options;
  function* visit(address: Address): Steps<Surveyed> {
    const [quick, link] = [SURVEY_MS, waitMs].map((ms) => new PromotionLink([address], options, ms));
    links.push(quick, link);
    try {
      return { address, link, state: yield* quick.ask({ type: 'state' }, SURVEY_MS) };
    } catch (error) {
      if (!(error instanceof EnvelopeError) || error.code !== 'CONNECTION') throw error;
      if (!IS_SLOW.test(error.message))
        throw refused(`${error.message}. Start that node, or leave it out with --without ${link.name}`);
    }
    options.onProgress(`waiting for ${link.name}, which runs and is slow to answer`);
    return { address, link, state: yield* link.ask({ type: 'state' }, waitMs) };
  }
  /** A retired node becomes a standby by itself. */
  function* visitStandby(address: Address): Steps<Surveyed> {
    let node = yield* visit(address);
    if (isBecomingStandby(node)) options.onProgress(`waiting for ${node.link.name} to become a standby`);
    for (const endMs = clock.monotonicMs() + waitMs; isBecomingStandby(node);) {
      if (clock.monotonicMs() >= endMs)
        throw refused(
          `${node.link.name} is not a standby: it has retired, and has no copy of its successor yet. Its log says why`,
        );
      yield (done) => clock.after(CONVERSION_POLL_MS, () => done(null));
      node = { ...node, state: yield* node.link.ask({ type: 'state' }, waitMs) };
    }
    return node;
  }
  const isWanted = (address: Address): boolean => !without.some((one) => isSameAddress(one, address));
  const named = yield* inParallel(options, options.nodes.filter(isWanted), visitStandby);
  if (named.length === 0) throw refused('--without leaves no node');
  const listed = named.flatMap(({ state }) =>
    state.role === 'standby' ? state.peers : (state.promotion?.plan.members ?? []),
  );
  const own = named.map(({ state }) => state.address);
  const missing = addressesIn([...new Set(listed)].filter((one) => !own.includes(one))).filter(isWanted);
  const nodes = [...named, ...(yield* inParallel(options, missing, visitStandby))];
  const addresses = nodes.map(({ state }) => state.address);
  if (nodes.length > 1 && (addresses.includes(null) || new Set(addresses).size < nodes.length))
    throw refused('--node must name one standalone server, or different nodes of one standby');
  const rankOf = ({ state }: Surveyed): number => [...listed, ...addresses].indexOf(state.address);
  return nodes.sort((a, b) => rankOf(a) - rankOf(b));
}

/** The plan to which any of the nodes is bound, or null. */
function committedPlanOf(nodes: readonly Surveyed[]): Plan | null {
  const plans = nodes.flatMap(({ link, state }) => {
    if (state.role === 'standby') return state.committed ?? [];
    if (state.promotion === null || state.retirement !== null) throw refused(`${link.name} is not a standby`);
    return state.promotion.plan;
  });
  if (new Set(plans.map(planText)).size > 1)
    throw refused('the nodes were promoted to different clusters: keep one, and join the others to it anew');
  return plans[0] ?? null;
}

function* makePlan(nodes: readonly Surveyed<StandbyState>[], options: PromoteOptions): Steps<Plan> {
  const { waitMs, onProgress } = options;
  const members = nodes.flatMap(({ state }) => state.address ?? []);
  const heir = { successor: successorOf(nodes, options), ids: nodes.map(({ state }) => state.id) };
  // This refuses a node without a base, or of another cluster, before anything has changed.
  unionOf(nodes);
  const lockedOut = nodes.find(({ state }) => state.isLockedOut);
  if (lockedOut !== undefined && options.isPrimaryLost && !options.takesOldUsers)
    throw refused(
      `the primary has refused the login of ${lockedOut.link.name}, so a deleted user or a replaced password may still work there. ` +
        'To promote it anyway, say --with-old-users, and then check ACL LIST',
    );
  const { source } = nodes[0].state;
  // A service in front of the primary has no nodes once they have retired, and are not ready.
  const known = [
    ...nodes.flatMap(({ state }) => state.primary ?? []),
    ...addressesIn([source]).map(formatAddress),
  ];
  const primary = options.primary.length > 0 ? options.primary : addressesIn([...new Set(known)]);
  const hasSucceeded = ({ state }: Surveyed<StandbyState>): boolean =>
    isInFavourOf(state.retirement, heir.ids);
  if (
    !nodes.some(hasSucceeded) &&
    !(options.isPrimaryLost && (yield* isPrimaryLost(primary, nodes, options)))
  ) {
    if (primary.length === 0)
      throw refused(
        `the standby follows the history ${source}: name a node of the primary with --primary, or say --primary-is-lost`,
      );
    const local = addressesIn(heir.successor).find(({ host }) => isLoopback(host));
    if (local !== undefined && !options.announced?.length && !isLoopback(primary[0].host))
      throw refused(
        `the primary would send its clients to ${formatAddress(local)}, which is their own machine: say with --announce where they reach the standby`,
      );
    yield* retirePrimary(primary, nodes, heir, options);
  }
  onProgress('stopping the standby');
  const held = yield* inParallel(options, nodes, function* (node) {
    return { ...node, state: yield* node.link.ask({ type: 'hold' }, waitMs) };
  });
  return {
    ...unionOf(held),
    ...heir,
    members,
    retired: held.some(hasSucceeded) ? primary.map(formatAddress) : null,
    ...heldPartsOf(held),
  };
}

/** The nodes' own words, so that a repeat or a second tool makes the same plan. The median outvotes a wrong clock. */
function heldPartsOf(held: readonly Surveyed<StandbyState>[]): Pick<Plan, 'heldAtMs' | 'primary'> {
  const times = held.flatMap(({ state }) => state.heldAtMs ?? []).sort((a, b) => a - b);
  const primary = [...new Set(held.flatMap(({ state }) => state.primary ?? []))].sort();
  return times.length < held.length ? {} : { heldAtMs: times[times.length >> 1], primary };
}

function unionOf(
  nodes: readonly Surveyed<StandbyState>[],
): Pick<Plan, 'history' | 'timeMs' | 'mark' | 'positions'> {
  const moments = nodes.map(({ link, state: { moment, trouble } }) => {
    if (moment !== null) return moment;
    const why = trouble === null ? '' : ` (${trouble})`;
    throw refused(
      `${link.name} has no copy yet${why}: wait for it, or leave it out with --without ${link.name}`,
    );
  });
  const highest = new Map<number, HeldPosition>();
  let agree = moments.every(({ history }) => history === moments[0].history);
  for (const position of moments.flatMap(({ positions }) => positions)) {
    const known = highest.get(position.group);
    if (known === undefined || known.index < position.index) highest.set(position.group, position);
    else if (known.index === position.index && known.checksum !== null && position.checksum !== null)
      agree &&= known.checksum === position.checksum;
  }
  if (!agree) throw refused('the nodes follow different clusters: leave out the wrong ones with --without');
  return {
    history: moments[0].history,
    timeMs: Math.floor(Math.max(...moments.map(({ timeMs }) => timeMs))),
    mark: Math.max(...moments.map(({ mark }) => mark)),
    positions: [...highest.values()]
      .map(({ group, index }) => ({ group, index }))
      .sort((a, b) => a.group - b.group),
  };
}

function* prepare(
  node: Surveyed,
  others: readonly Surveyed[],
  plan: Plan,
  options: PromoteOptions,
): Steps<void> {
  const { waitMs } = options;
  // Each link has one request in flight, and other nodes may need the same source.
  const sources = others.map(({ address }) => new PromotionLink([address], options, waitMs));
  try {
    for (let carried: Carried | null = null; ;) {
      const lack: Lack | null = yield* node.link.ask({ type: 'prepare', plan, carried }, waitMs);
      if (lack === null) return;
      carried = null;
      for (const source of sources) carried ??= yield* source.ask({ type: 'log', ...lack }, waitMs);
      if (carried === null)
        throw refused(
          `${node.link.name} lags so far that no other node has the log of ${titleOf(lack.group)} for it. ` +
            `Leave it out with --without ${node.link.name}, or let it catch up with --cancel`,
        );
    }
  } finally {
    for (const source of sources) source.close();
  }
}

/** Returns once the node serves as a member of a cluster that takes writes. */
function* commit({ link }: Surveyed, plan: Plan, { clock, waitMs }: PromoteOptions): Steps<void> {
  for (const endMs = clock.monotonicMs() + waitMs; clock.monotonicMs() < endMs;) {
    const state = yield* link.ask({ type: 'state' }, waitMs);
    if (state.role === 'primary') {
      if (state.promotion === null || planText(state.promotion.plan) !== planText(plan))
        throw refused(`another promotion has taken ${link.name}`);
      yield* link.ask({ type: 'probe', word: '' }, waitMs);
      return;
    }
    try {
      if (state.committed === null) yield* link.ask({ type: 'commit', plan }, 0);
    } catch (error) {
      // The node may have restarted before its answer left.
      if (!(error instanceof EnvelopeError) || error.code !== 'CONNECTION') throw error;
    }
    yield (done) => clock.after(POLL_MS, () => done(null));
  }
  throw refused(`${link.name} has not started as a member: see its log, and repeat the command`);
}

/** A server that listens on all addresses does not know under which one clients reach it. */
function successorOf(nodes: readonly Surveyed<StandbyState>[], { announced = [] }: PromoteOptions): string[] {
  if (announced.length > 0) return announced.map(formatAddress);
  return nodes.map(({ address: dialled, state: { address, listen } }) => {
    const isSpecific = addressesIn([listen]).some(({ host }) => !isLoopback(host) && !isWildcard(host));
    return address ?? (isLoopback(dialled.host) && isSpecific ? listen : formatAddress(dialled));
  });
}

function isStandby(node: Surveyed): node is Surveyed<StandbyState> {
  return node.state.role === 'standby';
}

function isBecomingStandby({ state }: Surveyed): boolean {
  return state.role === 'primary' && state.retirement?.isServing === true;
}
