/**
 * Contends for one lock that all drivers share, by the steps of `docs/protocol.md`. A call that times out or is cancelled
 * ends the attempt, so the queue is full of waiters that have given up.
 *
 * A token must be higher than all that were given out before its `Put` began, and no higher one may be given out while the
 * lock is held. After the faults, no abandoned place may keep the lock from a waiter.
 */
import { utf8 } from '../../../../src/codec/bytes.ts';
import type { FencedList } from './fenced_list.ts';
import type { SimDriver } from './sim_driver.ts';

const PLACE = { bucket: 'locks', key: utf8('lock') };
const TTL_MS = 1000n;
const NO_TICKET: Uint8Array = new Uint8Array(0);
const NO_REVISION = 2n ** 64n - 1n;

/** What the contenders have been told. */
export interface Tokens {
  highest: bigint;
}

type State =
  | { readonly step: 'acquire'; readonly ticket: Uint8Array }
  | { readonly step: 'wait'; readonly ticket: Uint8Array; readonly revision: bigint }
  | { readonly step: 'release'; readonly value: Uint8Array; readonly token: bigint };

const START: State = { step: 'acquire', ticket: NO_TICKET };

const fenceOf = (value: Uint8Array) => ({ ...PLACE, operand: { case: 'value', value } }) as const;

export class LockCaller {
  /** How often it has got the lock. */
  turns = 0;
  readonly #driver: SimDriver;
  readonly #tokens: Tokens;
  readonly #fenced: FencedList | null;
  #state = START;
  #puts = 0;

  /** @param fenced It appends to this list whenever it has got the lock. */
  constructor(driver: SimDriver, tokens: Tokens, fenced: FencedList | null) {
    this.#driver = driver;
    this.#tokens = tokens;
    this.#fenced = fenced;
  }

  /** Takes one step of the protocol. */
  step(done: () => void): void {
    const state = this.#state;
    const go = (next: State): void => {
      this.#state = next;
      done();
    };
    if (state.step === 'acquire') this.#acquire(state.ticket, go);
    else if (state.step === 'release') this.#release(state, go);
    else {
      const { ticket, revision } = state;
      this.#driver.call({ case: 'awaitChange', value: { ...PLACE, ticket, revision } }, (ending) => {
        if (ending === 'unknown') this.#driver.fail('a wait for the lock may have applied');
        if (typeof ending === 'string') go(START);
        else go(ending.ok ? { ...state, revision: ending.revision } : { step: 'acquire', ticket });
      });
    }
  }

  #acquire(ticket: Uint8Array, go: (next: State) => void): void {
    const tokens = this.#tokens;
    const before = tokens.highest;
    const value = utf8(`${this.#driver.name} ${++this.#puts}`);
    const put = { value, ttlMs: TTL_MS, ticket, condition: { case: 'ifExists', value: false } } as const;
    this.#driver.call(
      { case: 'operation', value: { ...PLACE, kind: { case: 'put', value: put } } },
      (ending) => {
        if (typeof ending === 'string') go(START);
        else if (!ending.ok) go({ step: 'wait', ticket: ending.value, revision: NO_REVISION });
        else {
          const token = ending.revision;
          if (token <= before) this.#driver.fail(`the lock's token ${token} came after ${before}`);
          if (token > tokens.highest) tokens.highest = token;
          this.turns++;
          const release = (): void => go({ step: 'release', value, token });
          if (this.#fenced === null) release();
          else this.#fenced.append(this.#driver, fenceOf(value), token, release);
        }
      },
    );
  }

  #release({ value, token }: Extract<State, { step: 'release' }>, go: (next: State) => void): void {
    const { highest } = this.#tokens;
    const guards = [fenceOf(value)];
    const success = [{ ...PLACE, kind: { case: 'delete', value: {} } } as const];
    this.#driver.call({ case: 'transaction', value: { guards, success } }, (ending) => {
      if (typeof ending === 'object' && ending.succeeded && highest > token)
        this.#driver.fail(`the token ${highest} was given out while ${token} held the lock`);
      go(START);
    });
  }
}
