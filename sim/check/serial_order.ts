/**
 * Checks strict serializability against any model, by searching for an order of the calls that respects real time and explains
 * every answer (Wing and Gong, 1993). It suits short histories; `linearizability.ts` checks long ones of plain keys.
 *
 * A call of unknown outcome may take effect at any time after its start, or never. The search goes on from the configuration that
 * has explained most calls with the fewest of those. That only changes how soon it finds an order, since it drops no configuration.
 */

export interface Call {
  readonly startUs: number;
  /** Infinite if the call need not have taken effect. */
  readonly endUs: number;
  /** An earlier call that it must follow, if both have ended. */
  readonly after?: Call | undefined;
}

export interface SerialModel<C extends Call, S> {
  readonly initial: S;
  /** The states that the call can lead to with its answer. */
  statesAfter(state: S, call: C): S[];
  /** True if the call changes nothing in any state that explains its answer. */
  isObserver(call: C): boolean;
  /** Equal only for equal states. */
  fingerprint(state: S): string;
}

export type Verdict<C, S> =
  | { readonly type: 'explained' | 'undecided' }
  /** The longest order found, the state after it, and the call that had to come next at the latest. */
  | { readonly type: 'contradiction'; readonly order: readonly C[]; readonly state: S; readonly stuck: C };

interface Configuration<C, S> {
  readonly state: S;
  /** A bit for each call that has taken effect. */
  readonly taken: bigint;
  readonly ended: number;
  readonly score: number;
  readonly last: { readonly call: C; readonly from: Configuration<C, S> } | null;
}

/** Using a call of unknown outcome sets a configuration back by this many calls. */
const UNKNOWN_PENALTY = 6;

export function findSerialOrder<C extends Call, S>(
  calls: readonly C[],
  model: SerialModel<C, S>,
  configurationsMax: number,
): Verdict<C, S> {
  const bits = new Map<Call, bigint>(calls.map((call, at) => [call, 1n << BigInt(at)]));
  const ended = calls.filter(hasEnded).sort((a, b) => a.endUs - b.endUs);
  const unknown = calls.filter((call) => !hasEnded(call));
  const score = UNKNOWN_PENALTY * unknown.length;
  let best: Configuration<C, S> = { state: model.initial, taken: 0n, ended: 0, score, last: null };
  const byScore: Configuration<C, S>[][] = [];
  byScore[score] = [best];
  const seen = new Set<string>();
  const openIn = ({ taken }: Configuration<C, S>, call: Call): boolean =>
    ((bits.get(call) ?? 0n) & ~taken) !== 0n;
  const enter = (from: Configuration<C, S>, call: C, state: S): void => {
    const taken = from.taken | (bits.get(call) ?? 0n);
    if (seen.size === seen.add(`${taken.toString(32)} ${model.fingerprint(state)}`).size) return;
    const score = from.score + (hasEnded(call) ? 1 : -UNKNOWN_PENALTY);
    byScore[score] ??= [];
    byScore[score].push({
      state,
      taken,
      ended: from.ended + Number(hasEnded(call)),
      score,
      last: { call, from },
    });
  };

  while (byScore.length > 0) {
    const from = byScore.at(-1)?.pop();
    if (from === undefined) {
      byScore.pop();
      continue;
    }
    if (from.ended === ended.length) return { type: 'explained' };
    if (seen.size > configurationsMax) return { type: 'undecided' };
    if (from.ended > best.ended) best = from;
    const open = ended.filter((call) => openIn(from, call));
    const mayBeNext = (call: C): boolean =>
      call.startUs <= open[0].endUs &&
      !(call.after !== undefined && hasEnded(call) && hasEnded(call.after) && openIn(from, call.after));
    const print = model.fingerprint(from.state);
    const isSame = (state: S): boolean => model.fingerprint(state) === print;
    const moves = open
      .filter(mayBeNext)
      .map((call) => ({ call, states: model.statesAfter(from.state, call) }));
    // Nothing is gained by delaying an observer whose answer is right.
    const observer = moves.find(({ call, states }) => model.isObserver(call) && states.some(isSame));
    if (observer !== undefined) {
      enter(from, observer.call, from.state);
      continue;
    }
    for (const { call, states } of moves.reverse())
      for (const state of states.reverse()) enter(from, call, state);
    for (const call of unknown.filter((one) => openIn(from, one) && mayBeNext(one)))
      for (const state of model.statesAfter(from.state, call)) if (!isSame(state)) enter(from, call, state);
  }
  const order: C[] = [];
  for (let { last } = best; last !== null; { last } = last.from) order.unshift(last.call);
  return {
    type: 'contradiction',
    order,
    state: best.state,
    stuck: ended.filter((call) => openIn(best, call))[0],
  };
}

function hasEnded({ endUs }: Call): boolean {
  return Number.isFinite(endUs);
}
