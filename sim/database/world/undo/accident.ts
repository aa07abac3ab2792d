/**
 * A user fills a bucket, has an accident in it, and goes on writing there while an operator runs `undo`, again and again, from a
 * machine with faults of its own. Each write deletes its key or reads it in the same transaction, so the model knows the outcome.
 * Every read must show the user's value or the whole restored one, and once an undo has ended, exactly one of them. The operator may
 * name prefixes, leave out the window's end, overwrite or copy the conflicts, and make dry runs.
 */

import type { ArchiverEvent } from '../../../../src/backup/archiver/archiver.ts';
import { isPassing } from '../../../../src/backup/follower/fetcher.ts';
import { hasCode } from '../../../../src/backup/history/history_store.ts';
import { Waits } from '../../../../src/backup/waits.ts';
import { sometimes } from '../../../../src/base/rare.ts';
import { Scope } from '../../../../src/changes/undo/scope.ts';
import { AmbiguousUndo, type UndoOptions, undo } from '../../../../src/changes/undo/undo.ts';
import { ClientError } from '../../../../src/client/client_error.ts';
import { fromUtf8, utf8 } from '../../../../src/codec/bytes.ts';
import { nodeSecrets } from '../../../../src/io/node/secrets.ts';
import { runSteps, type Steps } from '../../../../src/io/steps.ts';
import { itemsOf, type ReadReply } from '../../../../src/protocol/kind_exchange.ts';
import { BucketLink } from '../../../../src/tools/exchange/bucket_link.ts';
import { NumberedWrites } from '../../../../src/tools/exchange/numbered_writes.ts';
import { SimClock } from '../../../env/clock.ts';
import { SimObjectStore } from '../../../env/object_store.ts';
import { SimProcess } from '../../../env/process.ts';
import type { SimRandom } from '../../../env/random.ts';
import { drawTuning } from '../audit/follower/following.ts';
import { type Life, OutsideMachine } from '../audit/follower/outside_machine.ts';
import { ArchiverMachine } from '../audit/history/archiver_machine.ts';
import { advanceUntil } from '../audit/wire.ts';
import { PORT } from '../members.ts';
import { type Actor, repeat } from '../profiles/profile.ts';
import type { WorldState } from '../state.ts';
import { ACCIDENT_KEYS, readsOf, valueAfter, valueOfReplies, writesOf } from './accident_keys.ts';
import { COPY, UndoModel, type Value } from './undo_model.ts';

const BUCKET = 'accident';
/** Some lie inside others. */
const PREFIXES = [[], [], [], ['s', 'h'], ['l1', 'l', 'x2'], ['z', 's1', 'z0', 'h2'], ['x', 'x']];
const INDEX = ['FT.CREATE', 'hashes', 'ON', 'HASH', 'PREFIX', '1', 'h', 'SCHEMA', 'f', 'TAG'];
const ALIAS = 'alias';
const DRY_RUN_PERMILLE = 200;
/** Without an end, an undo orders the deletions by the clocks of their shards, which may differ a little. */
const APART_MS = 300;
const STEP_MS = 100;
const PATIENCE_MS = 150_000;
const TIMEOUT_MS = 8000;
const BACKUP_LAG_MS = 500;
/** A flush within 2 s of the accident's counts as its repeat. */
const REPEAT_MS = 3000;

type Window = Pick<UndoOptions, 'atMs' | 'untilMs' | 'losses'>;

export class Accident implements Actor {
  readonly features = ['undo'];
  operations = 0;
  readonly #world: WorldState;
  readonly #random: SimRandom;
  readonly #model: UndoModel;
  readonly #prefixes: readonly string[];
  readonly #store: SimObjectStore;
  readonly #archiver: ArchiverMachine;
  readonly #operator: OutsideMachine;
  readonly #user: SimProcess;
  readonly #clock: SimClock;
  readonly #waits: Waits;
  readonly #link: BucketLink;
  readonly #writes: NumberedWrites;
  readonly #stopStorm: () => void;
  /** The newest stored moment. */
  #moment = { timeMs: 0, beganAtMs: -1 };
  #hasBase = false;
  /** Neither the history nor the nodes have some of the log, so no undo can end. */
  #hasGap = false;
  #window: Window | null = null;
  /** The user's steps that are left before the operator begins. */
  #earlySteps: number;
  /** The deletion that the operator has chosen among several. */
  #only: readonly string[] = [];
  #hasUndoEnded = false;
  #hasFlushedAgain = false;
  #state: 'storm' | 'calm' | 'ended' = 'storm';
  #written = 0;
  /** When the accident has dropped the bucket. */
  #flushedAtMs = Number.NEGATIVE_INFINITY;

  constructor(world: WorldState) {
    const random = world.random.fork('accident');
    this.#world = world;
    this.#random = random;
    this.#model = new UndoModel(random.pick(['keep', 'overwrite', 'copy'] as const));
    this.#prefixes = random.pick(PREFIXES);
    this.#earlySteps = random.pick([0, 6, 12]);
    this.#store = new SimObjectStore(random.fork('store'));
    this.#store.failPermille = random.pick([0, 0, 20]);
    const following = { intervalMs: 60, baseEveryMs: random.pick([1000, 60_000]), keepMs: 0, graceMs: 2000 };
    const onEvent = (event: ArchiverEvent): void => this.#onArchived(event);
    this.#archiver = new ArchiverMachine('archiver', {
      world,
      store: this.#store,
      following,
      skewMsMax: 0,
      onEvent,
    });
    this.#operator = new OutsideMachine('undo', {
      world,
      program: (life) => this.#undo(life),
      explains: (error) => this.#explains(error),
      prepare: () => this.#operator.disk.wipe(),
    });
    this.#user = new SimProcess('user', world.scheduler);
    this.#user.onPanic = (error) => this.#fail(`${error.stack}`);
    const clock = new SimClock(world.scheduler, this.#user, { offsetMs: 0, driftPpm: 0 });
    this.#clock = clock;
    this.#waits = new Waits(clock);
    const seams = { clock, network: world.network.attach(this.#user, 'user'), secrets: nodeSecrets };
    this.#link = new BucketLink(
      { addresses: this.#addresses, bucket: BUCKET, access: {}, timeoutMs: TIMEOUT_MS },
      seams,
    );
    this.#writes = new NumberedWrites(this.#link);
    this.#user.run(() =>
      runSteps(
        this.#live(),
        clock,
        () => null,
        (outcome) => {
          this.#state = 'ended';
          // The outcome of the user's last write is then unknown.
          if (!outcome.ok && !(outcome.error instanceof ClientError)) this.#fail(`${outcome.error.stack}`);
        },
      ),
    );
    const faultPermille = random.pick([0, 100, 300]);
    this.#stopStorm = repeat(world, STEP_MS, () => {
      if (this.#window === null || this.#earlySteps > 0) return;
      this.#operator.step(faultPermille);
      if (random.chance(faultPermille / 3)) this.#archiver.disturb();
    });
  }

  onCalm(): void {
    this.#stopStorm();
    this.#store.failPermille = 0;
    if (this.#state === 'storm') this.#state = 'calm';
  }

  finish(): void {
    const hasEnded = (): boolean => this.#state === 'ended';
    for (let ms = 0; ms < PATIENCE_MS && !advanceUntil(this.#world, STEP_MS, hasEnded); ms += STEP_MS) {
      if (this.#world.failed) return;
      this.#archiver.heal();
      if (this.#window !== null && !this.#hasUndoEnded) this.#operator.heal();
    }
    if (!hasEnded())
      this.#fail(
        `${PATIENCE_MS} ms into the calm, ${this.#window ? 'no undo has ended' : 'the backup lacks the accident'}`,
      );
    this.#archiver.stop();
    this.#operator.process.crash();
    this.#user.crash();
  }

  /** The nodes keep so little that they soon delete what a backup has not stored. It notices that only when it goes on. */
  get #mayLackLog(): boolean {
    return this.#hasGap || this.#clock.monotonicMs() > this.#moment.beganAtMs + BACKUP_LAG_MS;
  }

  get #keysInScope(): string[] {
    const prefixes = this.#prefixes;
    return ACCIDENT_KEYS.filter(
      (key) => prefixes.length === 0 || prefixes.some((one) => key.startsWith(one)),
    );
  }

  get #allKeys(): string[] {
    return [
      ...ACCIDENT_KEYS,
      ...(this.#model.conflicts === 'copy' ? ACCIDENT_KEYS.map((key) => COPY + key) : []),
    ];
  }

  get #addresses() {
    return this.#world.machines.map(({ host }) => ({ host, port: PORT }));
  }

  #onArchived(event: ArchiverEvent): void {
    this.#hasGap ||= event.type === 'gap';
    this.#hasBase ||= event.type === 'base';
    if (event.type === 'stored') this.#moment = { timeMs: event.log.timeMs, beganAtMs: event.cut.beganAtMs };
  }

  *#live(): Steps<void> {
    const [random, model] = [this.#random, this.#model];
    // A link's first dial is not repeated.
    do yield* this.#waits.pause(STEP_MS);
    while (!this.#world.machines.some(({ node }) => node !== null));
    const hasIndex = random.chance(400);
    for (const words of hasIndex ? [INDEX, ['FT.ALIASADD', ALIAS, INDEX[1]]] : []) yield* this.#send(words);
    for (let left = random.between(5, 25); left > 0; left--) yield* this.#write(this.#drawKeys());
    const atMs = yield* this.#nextMoment();
    const losses = random.pick(['deletions', 'deletions', 'deletions', 'changes', 'all'] as const);
    const before = new Map(this.#keysInScope.map((key) => [key, model.valueOf(key)]));
    const changed = new Set<string>();
    for (let left = random.between(1, 6); left > 0; left--) {
      const keys = this.#drawKeys();
      yield* this.#write(keys, losses !== 'deletions');
      for (const key of keys) changed.add(key);
    }
    if (losses === 'deletions') yield* this.#lose(before);
    else
      for (const [key, value] of before)
        if (changed.has(key) && (value.length > 0 || losses === 'all')) model.onLost(key, value);
    const untilMs = yield* this.#nextMoment();
    this.#window = { atMs, untilMs: model.hasEnd ? untilMs : null, losses };
    if (!model.hasEnd) yield* this.#waits.pause(APART_MS);
    const thinkMsMax = random.pick([30, 300, 1000]);
    const blindPermille = random.pick([0, 100, 400]);
    while (this.#state === 'storm' || !(this.#hasUndoEnded || this.#hasGap)) {
      if (this.#earlySteps === 0)
        yield* this.#waits.pause(random.below(this.#state === 'storm' ? thinkMsMax : 2000));
      if (random.chance(blindPermille)) yield* this.#deleteBlindly();
      else yield* random.chance(500) ? this.#write(this.#drawKeys(), true) : this.#read(this.#allKeys);
      this.#earlySteps = Math.max(0, this.#earlySteps - 1);
    }
    const hasUndoEnded = this.#hasUndoEnded;
    yield* this.#read(this.#allKeys);
    if (!hasUndoEnded) return;
    sometimes('the keys after an undo are compared with the model');
    // It is refused unless the index is back with its alias.
    if (hasIndex && this.#prefixes.length === 0 && !this.#hasFlushedAgain)
      yield* this.#send(['FT.ALIASDEL', ALIAS]);
  }

  /** @param before The values of the keys in scope at the window's beginning. */
  *#lose(before: ReadonlyMap<string, Value>): Steps<void> {
    const [random, model] = [this.#random, this.#model];
    const isDrop = random.chance(400);
    const keys = ACCIDENT_KEYS.filter(() => isDrop || random.chance(600));
    const isOld = (key: string): boolean => (before.get(key) ?? []).length > 0;
    // Unless the accident takes a key, a later deletion would be taken for it.
    model.hasEnd = !keys.some(isOld) || random.chance(500);
    yield* this.#send(isDrop ? ['DROP', 'BUCKET', BUCKET] : ['DEL', 'never', ...keys]);
    if (isDrop) this.#flushedAtMs = this.#clock.monotonicMs();
    for (const key of keys) {
      const value = model.valueOf(key);
      model.onWritten(key, []);
      if (before.has(key) && value.length > 0 && (isDrop || model.hasEnd || isOld(key)))
        model.onLost(key, value);
    }
  }

  /** Deletes again after the accident, mostly keys that are gone already. No undo may bring those back. */
  *#deleteBlindly(): Steps<void> {
    const random = this.#random;
    const isFlush = random.chance(300) && this.#clock.monotonicMs() > this.#flushedAtMs + REPEAT_MS;
    const keys = isFlush ? this.#allKeys : this.#drawKeys();
    this.#hasFlushedAgain ||= isFlush;
    const flushes = [['DROP', 'BUCKET', BUCKET], ['FLUSHDB']];
    const deletions = [
      ['DEL', ...keys],
      ['UNLINK', ...keys],
    ];
    yield* this.#send(random.pick(isFlush ? flushes : deletions));
    for (const key of keys) this.#model.onWritten(key, []);
  }

  /** The time of a stored moment that has all that the user has written, and that can be restored. */
  *#nextMoment(): Steps<number> {
    for (const sinceMs = this.#clock.monotonicMs(); !this.#hasBase || this.#moment.beganAtMs <= sinceMs;) {
      // An idle cluster has no new moments.
      yield* this.#send(['SET', 'filler', '1'], 'default');
      yield* this.#waits.pause(40);
    }
    return this.#moment.timeMs;
  }

  #drawKeys(): string[] {
    return [
      ...new Set([this.#random.pick(ACCIDENT_KEYS), ...ACCIDENT_KEYS.filter(() => this.#random.chance(60))]),
    ];
  }

  *#write(keys: readonly string[], mayDelete = false): Steps<void> {
    const word = `${++this.#written}-1`;
    const isDeletion = mayDelete && this.#random.chance(400);
    const writes = keys.flatMap((key) => (isDeletion ? [['DEL', key]] : writesOf(key, word)));
    const found = yield* this.#read(keys, writes);
    for (const [at, key] of keys.entries())
      this.#model.onWritten(key, isDeletion ? [] : valueAfter(key, found[at], word));
  }

  *#read(keys: readonly string[], then: readonly string[][] = []): Steps<Value[]> {
    const undoState = this.#hasUndoEnded ? 'ended' : 'may run';
    const commands = [...keys.flatMap(readsOf), ...then];
    const reply = yield* this.#send([
      'TXN',
      'THEN',
      ...commands.flatMap((words) => [`${words.length}`, ...words]),
    ]);
    const replies = itemsOf(itemsOf(reply)[1]);
    const found = keys.map((key, at) => valueOfReplies(key, replies.slice(2 * at, 2 * at + 2)));
    for (const [at, key] of keys.entries()) {
      const problem = this.#model.onRead(key, found[at], undoState);
      if (problem !== null) this.#fail(problem);
      this.operations++;
    }
    return found;
  }

  *#send(words: readonly string[], bucket = BUCKET): Steps<ReadReply> {
    const reply = yield* this.#writes.send({ words, bucket });
    if (typeof reply === 'string') throw new Error(`${words.join(' ')} is refused: ${reply}`);
    return reply;
  }

  *#undo({ disk, clock, network, random }: Life): Steps<void> {
    const [model, window] = [this.#model, this.#window];
    if (window === null) return;
    const isDryRun = random.chance(DRY_RUN_PERMILLE);
    const found: string[] = [];
    model.hasUndoBegun ||= !isDryRun;
    const { keys, indexes } = yield* undo({
      ...{ disk, clock, network, random, secrets: nodeSecrets, compressions: [] },
      ...{ formatTime: String, formatBytes: String, isDryRun },
      ...window,
      memtableBytes: drawTuning(random).memtableBytes,
      directory: '/scratch',
      objects: this.#store.attach(clock),
      addresses: this.#addresses,
      timeoutMs: TIMEOUT_MS,
      history: null,
      scope: new Scope(random.pick([[BUCKET], [BUCKET], []]), this.#prefixes.map(utf8)),
      only: this.#only,
      conflicts: model.conflicts === 'copy' ? { prefix: utf8(COPY) } : model.conflicts,
      cluster: 'same',
      gap: 'refuse',
      onEvent: (event) => {
        if (event.type === 'finding' && event.of === 'key' && event.bucket === BUCKET)
          found.push(fromUtf8(event.name));
      },
    });
    if (keys.refused + indexes.refused > 0) this.#fail('an undo has refused a key or an index');
    if (model.hasEnd) this.#checkFindings(found);
    if (keys.earlier > 0 && keys.restored > 0) sometimes('an undo goes on where another has stopped');
    this.#hasUndoEnded ||= !isDryRun;
  }

  /** Each lost key has one finding, whatever has become of it. Only with `--changed` can a key have one that has lost nothing. */
  #checkFindings(found: readonly string[]): void {
    const lost = [...this.#model.lost].flatMap(([key, value]) => (value.length > 0 ? key : []));
    const isComplete = lost.every((key) => found.includes(key)) && new Set(found).size === found.length;
    if (!isComplete || (this.#window?.losses === 'deletions' && found.length > lost.length))
      this.#fail(`an undo reports ${found}, but ${lost} are lost`);
  }

  #explains(error: Error): boolean {
    if (!(error instanceof AmbiguousUndo))
      return isPassing(error) || error instanceof ClientError || (this.#mayLackLog && hasCode(error, 'GAP'));
    sometimes('an undo asks which deletion is meant');
    const isNew = this.#only.length === 0;
    this.#only = error.candidates.slice(0, 1).map(({ id }) => id);
    return isNew;
  }

  #fail(what: string): void {
    const [window, { conflicts }] = [this.#window, this.#model];
    this.#world.fail(
      'undo',
      `with ${JSON.stringify({ ...window, conflicts, prefixes: this.#prefixes })}, ${what}`,
    );
  }
}
