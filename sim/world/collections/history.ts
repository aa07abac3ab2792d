/**
 * What the clients of the collections profiles asked and were answered, by family of keys. A family is in use until it has many
 * calls, or a few of unknown outcome. So the search for an order stays short, however harsh the faults are.
 */
import { findSerialOrder, type SerialModel } from '../../check/serial_order.ts';
import type { SimRandom } from '../../env/random.ts';
import { type Answer, describeAnswer, isRefusal } from '../../spec/answer.ts';
import { Family } from '../../spec/collections/family.ts';
import { type Kind, type Request, type State, statesAfter } from '../../spec/collections/model.ts';

export interface RecordedCall {
  readonly name: string;
  readonly family: Family;
  readonly request: Request;
  readonly startUs: number;
  /** When it was answered, or when a message showed that it had taken effect. */
  endUs: number;
  answer?: Answer;
  /** It was certainly not executed. */
  isRefused?: boolean;
  /** The client has stopped waiting for an answer. */
  isInDoubt?: boolean;
  readonly after?: RecordedCall | undefined;
  /** The connection that sent it. Null if it was sent more than once. */
  connection?: object | null;
}

const KINDS: readonly Kind[] = [
  'list',
  'zset',
  'stream',
  'hash',
  'set',
  'list',
  'bits',
  'stream',
  'sketch',
  'zset',
];
const OPEN_FAMILIES = 3;
const CALLS_MAX = { collection: 90, string: 25 };
const DOUBTS_MAX = 3;
const CONFIGURATIONS_MAX = 50_000;
const SHOWN_CALLS = 12;

const MODEL: SerialModel<RecordedCall, State> = {
  initial: {},
  statesAfter: (state, { request, answer }) => statesAfter(state, request, answer),
  isObserver: ({ request, answer }) =>
    isRead(request) || answer === null || (answer !== undefined && isRefusal(answer)),
  fingerprint: (state) => JSON.stringify(state, Object.keys(state).sort()),
};

export class CollectionHistory {
  isUndecided = false;
  /** The highest acknowledged id that the cluster has chosen for a stream entry. */
  highestTimedId = 0n;
  readonly #random: SimRandom;
  readonly #calls = new Map<Family, RecordedCall[]>();
  readonly #open: Family[];
  #turn: number;

  constructor(random: SimRandom) {
    this.#random = random;
    this.#turn = random.below(KINDS.length);
    this.#open = Array.from({ length: OPEN_FAMILIES }, () => this.#newFamily());
  }

  /** The families that have had a call. */
  get families(): Family[] {
    return [...this.#calls.keys()];
  }

  pickFamily(): Family {
    const at = this.#random.below(OPEN_FAMILIES);
    const { kind } = this.#open[at];
    const calls = this.#calls.get(this.#open[at]) ?? [];
    const doubts = calls.filter(({ isInDoubt, request }) => isInDoubt && !isRead(request)).length;
    const callsMax = CALLS_MAX[kind === 'bits' || kind === 'sketch' ? 'string' : 'collection'];
    if (doubts >= DOUBTS_MAX || calls.filter(({ isRefused }) => !isRefused).length >= callsMax)
      this.#open[at] = this.#newFamily();
    return this.#open[at];
  }

  add(call: Omit<RecordedCall, 'endUs'>): RecordedCall {
    const recorded = { ...call, endUs: Number.POSITIVE_INFINITY };
    if (!this.#calls.has(call.family)) this.#calls.set(call.family, []);
    this.#calls.get(call.family)?.push(recorded);
    return recorded;
  }

  /** Describes a family whose calls no order explains, or returns null. */
  check(): string | null {
    for (const all of this.#calls.values()) {
      const calls = all.filter(
        ({ isRefused, request, answer }) => !isRefused && (answer !== undefined || !isRead(request)),
      );
      const verdict = findSerialOrder(calls, MODEL, CONFIGURATIONS_MAX);
      this.isUndecided ||= verdict.type === 'undecided';
      if (verdict.type !== 'contradiction') continue;
      const { order, state, stuck } = verdict;
      const others = calls.filter(
        (call) => call !== stuck && call.startUs <= stuck.endUs && !order.includes(call),
      );
      return [
        `no order explains ${describeCall(stuck)}`,
        'the longest order ends with:',
        ...order.slice(-SHOWN_CALLS).map(describeCall),
        'which leaves:',
        ...Object.entries(state).map(([key, json]) => `${key}: ${json ?? 'missing'}`),
        'these could come first:',
        ...others.map(describeCall),
      ]
        .join('\n')
        .replaceAll(/_{10,}/g, '_...');
    }
    return null;
  }

  #newFamily(): Family {
    const kind = KINDS[this.#turn++ % KINDS.length];
    const prefix = `${kind}${this.#turn}`;
    return new Family(this.#random.fork(prefix), kind, this.#random.chance(400) ? `{${prefix}}` : prefix);
  }
}

export function isRead({ steps }: Request): boolean {
  return steps.every((step) => step.isRead);
}

export function describeCall({ name, startUs, endUs, request, answer, isRefused }: RecordedCall): string {
  const commands = request.steps.map(({ words }) => words.join(' ')).join('; ');
  const outcome = isRefused ? 'refused' : answer === undefined ? 'unknown' : describeAnswer(answer);
  return `${name} (${request.form}, ${startUs} to ${endUs} us) ${commands} -> ${outcome}`;
}
