/**
 * Checks the commit over several shards in every order of events, within bounds. The coordinator, the shards' state machines
 * and their recovery are the production code; each shard's Raft group is replaced by one step per request.
 *
 * A step delivers a request, refuses it, or lets it time out: it then takes effect later, or never. A coordinator may die,
 * and a shard may ask about any intent at any moment, however young. When nothing is left to do, the history must be strictly
 * serializable, and no lock or decision may remain. Coordinators are generators and cannot be copied, so each state is reached
 * by replaying its path.
 */
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import '../../../src/kinds/index.ts';
import { SLOTS, slotOf } from '../../../src/codec/slots.ts';
import { NO_JOURNAL } from '../../../src/kv/changes/journal.ts';
import { Draft } from '../../../src/kv/drafts/draft.ts';
import { LOCKED } from '../../../src/kv/operations/footprint.ts';
import type { Cells } from '../../../src/kv/records/key_value_store.ts';
import { bytesOf, countOf } from '../../../src/kv/requests/division.ts';
import { DEFAULT_BUCKET, type Point, type Write } from '../../../src/kv/requests/request.ts';
import { errorResult, type Result } from '../../../src/kv/requests/result.ts';
import { StateMachine } from '../../../src/kv/state_machine.ts';
import { inquire } from '../../../src/server/cluster/placement/shard_upkeep.ts';
import type { Shard } from '../../../src/server/cluster/shards/shard.ts';
import { ShardCalls, type Task } from '../../../src/server/cluster/shards/shard_calls.ts';
import { ShardMap } from '../../../src/server/cluster/shards/shard_map.ts';
import { LockSet } from '../../../src/server/cluster/transactions/lock_set.ts';
import { Round, type RoundHost } from '../../../src/server/cluster/transactions/round.ts';
import { RoundMember } from '../../../src/server/cluster/transactions/round_member.ts';
import type { RoundParts } from '../../../src/server/cluster/transactions/round_parts.ts';
import {
  AGAIN,
  repeatDecision,
  TwoPhaseCommit,
} from '../../../src/server/cluster/transactions/two_phase_commit.ts';
import type { NodeOptions } from '../../../src/server/options/node_options.ts';
import { checkListAppend } from '../../check/list_append/check_list_append.ts';
import type { ListCall } from '../../check/list_append/types.ts';

export interface CommitBounds {
  readonly transactions: number;
  /** Requests that are refused or time out, and coordinators that die. */
  readonly faults: number;
  /** Inquiries about intents whose coordinator may be alive. */
  readonly suspicions: number;
}

export interface CommitResult {
  readonly states: number;
  /** The states in which nothing was left to do, by the number of transactions that had taken effect. */
  readonly endings: readonly number[];
  readonly violation: { readonly what: string; readonly path: readonly string[] } | null;
}

interface Letter {
  readonly sender: string;
  readonly shard: Shard;
  readonly write: Write;
  /** Null once the sender has given up on it. */
  done: ((results: Result[]) => void) | null;
}

type Step = readonly [name: string, take: () => void];

/** One key in each of two shards. */
const KEYS = ['a', 'b'].toSorted((a, b) => slotOf(utf8(a)) - slotOf(utf8(b)));
const READS = KEYS.map((key) => ['read', key] as const);
const ATTEMPTS = 2;
const NOTHING_STORED = {
  peek: () => null,
  iterator: () => ({
    next: () => false,
    nextWithin: () => 'end',
    records: 0,
    seek: () => {},
    close: () => {},
    [Symbol.dispose]: () => {},
  }),
} as unknown as Cells;

export function checkCommit(bounds: CommitBounds): CommitResult {
  const seen = new Set<string>();
  const endings = Array<number>(bounds.transactions + 1).fill(0);
  const paths: number[][] = [[]];
  for (let path = paths.pop(); path !== undefined; path = paths.pop()) {
    const model = new CommitModel(bounds);
    const names = path.map((choice) => model.take(model.steps()[choice]));
    // Follows the first step in place, which saves a replay.
    for (; seen.size < seen.add(model.fingerprint).size; path = [...path, 0]) {
      const steps = model.steps();
      const what = model.problem(steps.length === 0);
      if (what !== null) return { states: seen.size, endings, violation: { what, path: names } };
      if (steps.length === 0) endings[wordsOf(model.values[0]).length]++;
      if (steps.length === 0) break;
      for (let choice = 1; choice < steps.length; choice++) paths.push([...path, choice]);
      names.push(model.take(steps[0]));
    }
  }
  return { states: seen.size, endings, violation: null };
}

class CommitModel {
  readonly #machines = new Map<Shard, StateMachine>();
  readonly #map: ShardMap;
  readonly #history: ListCall[] = [];
  /** The first answer to an append that does not fit what its transaction read. */
  #wrongLength: string | null = null;
  #letters: Letter[] = [];
  /** What each coordinator and each recovery has been answered, which decides its state. */
  readonly #heard = new Map<string, string[]>();
  readonly #alive = new Set<string>();
  #sender = '';
  #faultsLeft: number;
  #suspicionsLeft: number;

  constructor({ transactions, faults, suspicions }: CommitBounds) {
    [this.#faultsLeft, this.#suspicionsLeft] = [faults, suspicions];
    this.#map = new ShardMap((first, end) => {
      const route = ([write]: Write[], done: Letter['done']): void => {
        this.#letters.push({ sender: this.#sender, shard, write, done });
      };
      const shard = { first, end, epoch: 0, router: { route } } as unknown as Shard;
      return shard;
    });
    this.#map.learn(slotOf(utf8(KEYS[1])));
    for (const shard of this.#map.all) {
      this.#machines.set(shard, new StateMachine(new Draft(NOTHING_STORED), NO_JOURNAL));
      this.#apply(shard, { type: 'shard-adopt', first: shard.first });
      if (shard.end < SLOTS) this.#apply(shard, { type: 'shard-split', at: shard.end });
    }
    for (let id = 1; id <= transactions; id++) this.#begin(id);
  }

  get values(): string[] {
    return KEYS.map((key, at) => {
      const machine = this.#machineOf(this.#map.all[at]).fork();
      // Looks past any lock.
      const value = machine.attempt(Number.MAX_SAFE_INTEGER, 0, {
        type: 'get',
        bucket: DEFAULT_BUCKET,
        key: utf8(key),
      });
      return fromUtf8(bytesOf(value as Result) ?? new Uint8Array(0));
    });
  }

  get fingerprint(): string {
    const shards = [...this.#machines].map(([{ epoch }, { shard }]) => [
      epoch,
      shard?.epoch,
      [...(shard?.intents.keys() ?? [])],
      [...(shard?.decisions.keys() ?? [])],
    ]);
    const letters = this.#letters.map((letter) => `${describe(letter)} ${letter.done === null}`).sort();
    const heard = [...this.#heard].map(([sender, answers]) => `${sender} ${answers.toSorted()}`).sort();
    return JSON.stringify([
      this.values,
      shards,
      letters,
      heard,
      [...this.#alive],
      this.#faultsLeft,
      this.#suspicionsLeft,
    ]);
  }

  take([name, step]: Step): string {
    step();
    return name;
  }

  steps(): Step[] {
    const steps: Step[] = this.#letters.flatMap((letter) => this.#stepsOf(letter));
    const isStuck = steps.length === 0;
    if (this.#faultsLeft > 0) {
      for (const letter of this.#letters.filter(({ done }) => done !== null)) {
        steps.push([`refuse ${describe(letter)}`, () => this.#fail(letter, 'unavailable')]);
        steps.push([`time out ${describe(letter)}`, () => this.#fail(letter, 'unknown')]);
      }
      for (const sender of this.#alive)
        if (this.#letters.some((letter) => letter.sender === sender && letter.done !== null))
          steps.push([`${sender} dies`, () => this.#kill(sender)]);
    }
    // Recovery is free once nothing else can happen.
    if (isStuck || this.#suspicionsLeft > 0) steps.push(...this.#recoveries(isStuck ? 0 : 1));
    return steps;
  }

  problem(isOver: boolean): string | null {
    const open = [...this.#machines.values()].flatMap(({ shard }) => [...(shard?.intents.keys() ?? [])]);
    const isWaiting = (txn: string): boolean =>
      this.#letters.some(
        ({ write, done }) => write.type === 'txn-prepare' && write.txn === txn && done !== null,
      );
    if (open.length > 0 && open.every(isWaiting) && this.#letters.every((letter) => this.#isParked(letter)))
      return 'a deadlock';
    if (!isOver) return null;
    if (this.#letters.length > 0) return 'a request waits for ever';
    const result = { type: 'ok', value: this.values.map(wordsOf) } as const;
    const verdict = checkListAppend([
      ...this.#history,
      { process: 'end', call: 2, return: 3, op: READS, result },
    ]);
    return verdict.type === 'invalid' ? verdict.message : this.#wrongLength;
  }

  /** Reads both keys, and appends to both. */
  #begin(id: number): void {
    const [name, word] = [`transaction ${id}`, `${id};`];
    const op = [...READS, ...KEYS.map((key) => ['append', key, word] as const)];
    const recorded: ListCall = { process: id, call: 0, return: 1, op, result: { type: 'unknown' } };
    this.#history.push(recorded);
    const places = KEYS.map((key) => ({ bucket: DEFAULT_BUCKET, key: utf8(key) }));
    const success = [
      ...places.map((place): Point => ({ type: 'get', ...place })),
      ...places.map((place): Point => ({ type: 'append', ...place, value: utf8(word) })),
    ];
    const options = {
      id,
      clock: { monotonicMs: () => 0 },
      random: { below: () => 0 },
    } as unknown as NodeOptions;
    const calls = this.#callsOf(name);
    const parts = {
      options,
      map: this.#map,
      commits: new TwoPhaseCommit(options, calls, () => 0),
    } as RoundParts;
    const requests = [{ type: 'transaction', guards: [], success, failure: [] }] as const;
    const requester = { waitingSinceMs: 0, hasGivenUp: false };
    const member = new RoundMember({ requests, requester }, new LockSet(this.#map), 0, ([result]) => {
      if (result.type === 'error' && result.code !== 'unknown') recorded.result = { type: 'fail' };
      if (result.type !== 'transaction') return;
      const values = KEYS.map((_key, at) => fromUtf8(bytesOf(result.results[at]) ?? new Uint8Array(0)));
      const lengths = result.results.slice(KEYS.length).map(countOf);
      recorded.result = { type: 'ok', value: [...values.map(wordsOf), ...lengths] };
      if (values.some((value, at) => lengths[at] !== value.length + word.length))
        this.#wrongLength ??= `${name} read ${JSON.stringify(values)}, but its appends answered the lengths ${lengths}`;
    });
    member.needsShards = true;
    member.locks.addKeys(places);
    this.#alive.add(name);
    calls.start(runRounds(parts, member));
  }

  #callsOf(sender: string): ShardCalls {
    this.#sender = sender;
    return new ShardCalls(undefined as never, (error) => {
      throw error;
    });
  }

  #recoveries(cost: number): Step[] {
    const steps: Step[] = [];
    for (const [shard, { shard: state }] of this.#machines) {
      const add = (name: string, task: () => Task<void>): void => {
        if (this.#letters.some(({ sender, done }) => sender === name && done !== null)) return;
        steps.push([
          name,
          () => {
            this.#suspicionsLeft -= cost;
            this.#heard.delete(name);
            this.#callsOf(name).start(task(), () => this.#heard.delete(name));
          },
        ]);
      };
      for (const [txn, { home, epoch }] of state?.intents ?? [])
        add(`shard ${shard.first} asks about ${txn}`, () =>
          inquire(shard, this.#map.ofSlot(home), txn, epoch),
        );
      for (const [txn, decision] of state?.decisions ?? [])
        add(`shard ${shard.first} repeats ${txn}`, () => repeatDecision(txn, decision, this.#map, shard));
    }
    return steps;
  }

  #isParked({ shard, write, done }: Letter): boolean {
    return (
      done !== null &&
      write.type === 'txn-prepare' &&
      write.waits &&
      this.#machineOf(shard).shardRefusal(write) === LOCKED
    );
  }

  #stepsOf(letter: Letter): Step[] {
    if (this.#isParked(letter)) return [];
    const deliver = (): void => {
      const result = this.#apply(letter.shard, letter.write);
      this.#letters = this.#letters.filter((other) => other !== letter);
      this.#answer(letter, result === LOCKED ? { type: 'nothing' } : result);
    };
    const lose = (): void => {
      this.#letters = this.#letters.filter((other) => other !== letter);
    };
    const delivery: Step = [`deliver ${describe(letter)}`, deliver];
    return letter.done === null ? [delivery, [`lose ${describe(letter)}`, lose]] : [delivery];
  }

  #fail(letter: Letter, code: 'unavailable' | 'unknown'): void {
    this.#faultsLeft--;
    if (code === 'unavailable') this.#letters = this.#letters.filter((other) => other !== letter);
    this.#answer(letter, errorResult(code, code));
  }

  #kill(sender: string): void {
    this.#faultsLeft--;
    this.#alive.delete(sender);
    for (const letter of this.#letters) if (letter.sender === sender) letter.done = null;
  }

  #answer(letter: Letter, result: Result): void {
    const { sender, done } = letter;
    if (done === null) return;
    letter.done = null;
    this.#heard.set(sender, [
      ...(this.#heard.get(sender) ?? []),
      `${describe(letter)} ${JSON.stringify(result)}`,
    ]);
    this.#sender = sender;
    done([result]);
  }

  #apply(shard: Shard, write: Write): Result {
    const machine = this.#machineOf(shard);
    return machine.applyWrite(machine.appliedIndex + 1, { timeMs: 0, write }, 'wanted') as Result;
  }

  #machineOf(shard: Shard): StateMachine {
    return this.#machines.get(shard) as StateMachine;
  }
}

/** Stands in for the queue of rounds, which needs timers. */
function* runRounds(parts: RoundParts, member: RoundMember): Task<void> {
  while (!member.isAnswered) {
    const failure = yield* new Round(parts, {} as RoundHost, [member]).run();
    if (failure !== null && (failure !== AGAIN || ++member.failures === ATTEMPTS)) member.answer([failure]);
  }
}

/** Each word ends with a semicolon, unless the value is torn. */
function wordsOf(value: string): string[] {
  return value.match(/[^;]*;|[^;]+/g) ?? [];
}

function describe({ sender, shard, write }: Letter): string {
  const details = ['txn', 'epoch', 'commits'].flatMap((name) =>
    name in write ? [`${name} ${write[name as keyof Write]}`] : [],
  );
  return `${write.type} (${details.join(', ')}) of ${sender} to shard ${shard.first}`;
}
