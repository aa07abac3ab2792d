/**
 * Plays the steps of a direct run on a `Host` and on the reference model, and compares every reply.
 *
 * A write has one right answer. A read must show a state between its beginning and its end, and may show a key as expired only once an
 * entry has carried that time. In the end a second store applies the whole log without any fault, and must have the same digests and
 * records.
 */
import { setRareProbe } from '../../../src/base/rare.ts';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { parseFlags } from '../../../src/kv/changes/event_flags.ts';
import { SWEPT_EXPIRED_KEYS } from '../../../src/kv/expiry/sweep.ts';
import { keysIn as storeKeysIn } from '../../../src/kv/records/collections.ts';
import { bucketRange, sessionRange } from '../../../src/kv/records/key_space.ts';
import { countOf, itemsOf } from '../../../src/kv/requests/division.ts';
import type { PointRead, Write } from '../../../src/kv/requests/request.ts';
import { SimRandom } from '../../env/random.ts';
import { DATABASES } from '../model/command.ts';
import { searchOf } from '../model/commands/documents.ts';
import { readsOfIndex } from '../model/commands/search.ts';
import { CATALOGUE, type Draft, isLive, nameOf, type Stored } from '../model/database.ts';
import { DENIED, execute, isAllowed } from '../model/execute.ts';
import {
  bytesOf,
  describe,
  ErrorReply,
  type Expected,
  matches,
  Refusal,
  type Reply,
} from '../model/reply.ts';
import {
  asResp2,
  describeRequest,
  endsWatches,
  hasTrait,
  isWords,
  keysIn,
  type Request,
  wireOf,
} from '../model/request.ts';
import { reworded } from '../model/reworded.ts';
import { Rights } from '../model/rights.ts';
import type { Words } from '../model/syntax.ts';
import { dumpOf } from '../model/table.ts';
import { StoreMachine } from '../trials/storage/store_machine.ts';
import type { Mark } from '../trials/trial.ts';
import { problemOfRecords } from '../world/audit/records.ts';
import { stringsIn } from '../world/oracle/commit_order.ts';
import { Connection, type Outcome } from './connection.ts';
import { EventCheck } from './event_check.ts';
import { FeedCopy } from './feed_copy.ts';
import { type Group, Host, type Task } from './host.ts';
import { askOf } from './plain_requests.ts';
import { SecondReplica } from './second_replica.ts';
import { State } from './state.ts';
import type { Manner, Setup, Step } from './steps.ts';

const START_MS = 1_700_000_000_000;
/** Long enough that no session expires. */
const IDLE_MS = 1_000_000_000;
/** A session keeps the answers of this many writes. */
const SESSION_WINDOW = 64;
/** The most ticks that a sweep may need, in addition to one for each full batch of expired keys. */
const SWEEP_TICKS_MAX = 20;
/** A read that stays open gets this many events first. */
const OPEN_EVENTS = 1;
const EMPTY = new Uint8Array(0);
const PLAIN: Manner = {};
const DAMAGE = /injected read failure|the reply is cut short|deleted, but how many/;

interface Session {
  readonly id: number;
  lastNumber: number;
  readonly writes: { number: number; request: Request; manner: Manner; answer: Expected }[];
}

interface Watched {
  readonly database: number;
  readonly key: string;
  /** What WATCH has seen. */
  readonly state: State;
}

/** A task that has begun. */
interface Paused {
  readonly task: Task;
  readonly manner: Manner;
  awaited: (() => boolean) | null;
}

export class Player implements Group {
  readonly log: Uint8Array[] = [];
  /** How many commands' replies were compared with the model. */
  checked = 0;
  readonly #setup: Setup;
  readonly #computer: StoreMachine;
  readonly #feed = new FeedCopy();
  readonly #events: EventCheck | null;
  readonly #second: SecondReplica;
  readonly #sessions: Session[] = [];
  /** By `nameOf`: the keys that writes have named since they were last read back. */
  readonly #unread = new Map<string, Pick<Stored, 'database' | 'key'>>();
  #host: Host;
  #connection: Connection;
  #state = new State(new Map(), 0, 0);
  /** That of the last checked read. */
  #checkedState = this.#state;
  #watched: Watched[] = [];
  #elapsedMs = 0;
  #aheadMs = 0;
  /** The request that stays open, and for how many more steps. */
  #open: (Paused & { steps: number }) | null = null;
  /** That of the running task. */
  #manner = PLAIN;
  #chances = 0;

  /** Dispose of it, since it sets the sizes and the probe of the process. */
  constructor(setup: Setup, mark: Mark) {
    setTinySizes(setup.tinySizes);
    setRareProbe({ sometimes: mark, maybe: (name) => this.#maybe(name) });
    this.#setup = setup;
    this.#computer = new StoreMachine(new SimRandom(setup.seed));
    this.#events = setup.sendsEvents ? new EventCheck() : null;
    this.#second = new SecondReplica(setup);
    this.#host = new Host(this.#computer, setup, this);
    this.#connection = new Connection(this.#host);
  }

  [Symbol.dispose](): void {
    setRareProbe(null);
    setTinySizes([]);
  }

  /** The first check that has failed, or null. */
  get failure(): string | null {
    return this.#computer.failure;
  }

  get wallMs(): number {
    return START_MS + this.#elapsedMs + this.#aheadMs;
  }

  get isWatching(): boolean {
    return this.#watched.length > 0;
  }

  /** A draft on the model as the next write will find it. */
  readonly latest = (): Draft => this.#state.draft(Math.max(this.wallMs, this.#state.nowMs));

  onEntry(): void {
    const { records, nowMs, revision } = this.#state;
    this.#enter(new State(records, Math.max(nowMs, this.wallMs), revision + 1));
    this.#second.compareDigests(this.#host.digest);
  }

  begin(): void {
    this.#run(this.#host.replay());
    // A tick starts the state machine's clock.
    this.#append({ type: 'tick' });
    if (this.#events !== null) this.#append({ type: 'set-notified', flags: parseFlags('KEAn') ?? '' });
  }

  play(step: Step): void {
    const open = this.#open;
    this.#play(step);
    if (open !== null && open === this.#open && --open.steps === 0) this.#finishOpen();
  }

  /** Closes the sessions, and checks all that is left. */
  end(): void {
    this.#finishOpen();
    for (const { id } of this.#sessions) this.#append({ type: 'session-close', session: id });
    this.#check(() => {
      if (storeKeysIn(this.#host.store, sessionRange).length > 0)
        throw new Error('all sessions are closed, but the store has one');
    });
    this.#play({ is: 'read all' });
    this.#play({ is: 'sweep' });
    this.#play({ is: 'feed', limit: 1000 });
    this.#check(() => this.#second.compareAll(this.log, this.#host.store));
  }

  #play(step: Step): void {
    const [host, computer] = [this.#host, this.#computer];
    switch (step.is) {
      case 'request':
        this.#send(step.request, step);
        return;
      case 'repeat':
        this.#repeat(step.back);
        return;
      case 'wait':
        if (host.isWriting) this.#finishOpen();
        this.#elapsedMs += step.ms;
        return;
      case 'new leader':
        this.#finishOpen();
        this.#aheadMs = step.aheadMs;
        return;
      case 'new session':
        this.#append({ type: 'session-open', idleMs: IDLE_MS });
        this.#sessions.push({ id: this.#state.revision, lastNumber: 0, writes: [] });
        return;
      case 'tick':
        this.#append({ type: 'tick' });
        return;
      case 'merge indexes':
        this.#append({ type: 'tick', merges: true });
        return;
      case 'prune':
        this.#append({ type: 'tick', pruneFrom: EMPTY, keepsExpired: true });
        return;
      case 'pass':
        computer.step(step.events);
        return;
      case 'flush':
        this.#check(() => host.store.flush(() => {}));
        return;
      case 'merge tables':
        this.#check(() => host.store.merge(() => {}));
        return;
      case 'evict':
        this.#check(() => host.evict());
        return;
      case 'kill':
      case 'power loss':
        this.#restart(step.is);
        return;
      case 'feed':
        this.#check(() => this.#feed.readPage(host.machine, this.#state, step.limit));
        return;
      case 'read back':
        this.#readBack();
        return;
      case 'read all':
        this.#readAll();
        return;
      case 'checked read':
        this.#finishOpen();
        this.#check(() => this.#readChecked());
        return;
      case 'sweep':
        this.#finishOpen();
        this.#run(this.#sweep());
        return;
    }
  }

  #check(check: () => void): void {
    this.#computer.guarded(check);
  }

  #append(write: Write): void {
    this.#run(this.#host.write(write));
  }

  #enter(state: State): void {
    this.#state.next = state;
    this.#state = state;
  }

  #maybe(name: string): boolean {
    const { pausesEvery, isOnThread } = this.#manner;
    if (name === 'slow-script') return isOnThread === true;
    return name === 'short-slice' && pausesEvery !== undefined && ++this.#chances % pausesEvery === 0;
  }

  #run(task: Task<unknown>, manner = PLAIN): void {
    const { reads } = this.#host;
    const paused = { task: task as Task, manner, awaited: null };
    this.#chances = 0;
    if (manner.staysOpen !== undefined && this.#open === null) {
      if (!this.#advance(paused)) this.#open = { ...paused, steps: manner.staysOpen };
      this.#computer.step(OPEN_EVENTS);
      return;
    }
    if (this.#open === null) reads.left = manner.failsAfter ?? -1;
    while (!this.#advance(paused));
    reads.left = -1;
  }

  #finishOpen(): void {
    const open = this.#open;
    this.#open = null;
    while (open !== null && !this.#advance(open));
  }

  /** Runs the task up to its next pause. Returns whether it has ended. */
  #advance(paused: Paused): boolean {
    const computer = this.#computer;
    this.#manner = paused.manner;
    if (paused.awaited !== null) computer.waitFor('a request', paused.awaited);
    let pause = undefined as ReturnType<Task['next']>['value'];
    computer.guarded(() => {
      pause = paused.task.next().value;
    });
    this.#manner = PLAIN;
    paused.awaited = typeof pause === 'function' ? pause : null;
    if (pause === 'after the open write') this.#finishOpen();
    return pause !== 'slice' && pause !== 'after the open write' && paused.awaited === null;
  }

  #restart(how: 'kill' | 'power loss'): void {
    this.#finishOpen();
    if (this.failure !== null) return;
    this.#computer.restart(how);
    this.#host = new Host(this.#computer, this.#setup, this);
    this.#connection = new Connection(this.#host);
    this.#watched = [];
    this.#run(this.#host.replay());
    this.#check(() => this.#second.compareDigests(this.#host.digest));
  }

  #send(request: Request, manner = PLAIN): void {
    // The next MULTI must find the watches.
    this.#run(
      this.#exchange(request, manner),
      'watch' in request.action ? { ...manner, staysOpen: undefined } : manner,
    );
  }

  *#exchange(request: Request, manner: Manner): Task {
    const { database, action, rules } = request;
    const [start, watched, { failures }] = [this.#state, this.#watched, this.#host.reads];
    const groupMs = typeof request.level === 'number' ? 0 : this.wallMs;
    const session = request.isOnce && !rules && watched.length === 0 ? this.#sessions.at(-1) : undefined;
    if (session !== undefined) session.lastNumber += 1 + (manner.skips ?? 0);
    const number = session?.lastNumber ?? 0;
    if (endsWatches(action)) this.#watched = [];
    const outcome = yield* this.#connection.send(
      commandsOf(request, manner, session, number),
      request,
      manner,
    );
    if (outcome === null) return;
    const reply = manner.isResp3 ? asResp2(action, outcome.reply) : outcome.reply;
    const isDamaged =
      this.#host.reads.failures > failures && reply instanceof ErrorReply && DAMAGE.test(reply.text);
    if (rules && !isAllowed(action, Rights.of(rules))) return this.#compare(request, reply, DENIED);
    if ('multi' in action && this.#isAborted(watched, reply)) return;
    if (outcome.isWrite) {
      const draft = this.#draftOfWrite(request, outcome);
      const answer = execute(request, draft, 'one');
      session?.writes.push({ number, request, manner, answer });
      if (!isDamaged) this.#compare(request, reply, answer);
      this.#commit(request, draft, start);
      this.#events?.compare(this.#host.machine, draft, action, this.#host.reads.failures > failures);
    } else if (!isDamaged) {
      this.#explain(request, reply, start, groupMs);
      const state = this.#state;
      if ('watch' in action) this.#watched.push(...action.watch.map((key) => ({ database, key, state })));
    }
  }

  #draftOfWrite({ action }: Request, { result }: Outcome): Draft {
    const nowMs = Math.max(this.wallMs, this.#state.nowMs);
    const draft = this.#state.draft(
      nowMs,
      nowMs,
      result && hasTrait(action, 'random') ? stringsIn(result) : [],
    );
    if (this.#events !== null) draft.events = [];
    return draft;
  }

  #commit(request: Request, draft: Draft, start: State): void {
    const { database, action } = request;
    const { nowMs, revision } = this.#state;
    if (draft.changes.size > 0) {
      if (revision === start.revision) throw new Error(`${describeRequest(request)} has no entry`);
      this.#enter(new State(draft.records(), nowMs, revision));
    }
    for (const key of keysIn(action)) this.#unread.set(nameOf(database, key), { database, key });
    for (const [name, stored = draft.base.get(name)] of draft.changes)
      if (stored) this.#unread.set(name, stored);
  }

  /** EXEC must answer null if a watched key has changed. A leader may fail to tell whether a missing key has. */
  #isAborted(watched: readonly Watched[], reply: Reply): boolean {
    const changed = watched.find(({ database, key, state }) => state.hasChanged(database, key, this.wallMs));
    if (changed !== undefined && reply !== null)
      throw new Error(`EXEC has run although ${changed.key} had changed`);
    if (changed !== undefined || reply !== null) return reply === null;
    if (watched.every(({ database, key }) => this.latest().find(nameOf(database, key))))
      throw new Error('EXEC was aborted, but no watched key has changed');
    return true;
  }

  /** Finds the state that a read shows. @param groupMs 0 for a stale read. */
  #explain(request: Request, reply: Reply, start: State, groupMs: number): void {
    let answer: Expected = null;
    for (let state: State | null = start; state !== null; state = state.next) {
      const nowMs = Math.max(state.nowMs, groupMs);
      answer = execute(request, state.draft(nowMs), 'one');
      if (!matches(answer, reply)) continue;
      // Another leader could show the key again.
      const loggedMs = this.#state.nowMs;
      if (loggedMs < nowMs)
        this.#compare(request, reply, execute(request, state.draft(nowMs, loggedMs), 'one'));
      else this.checked++;
      return;
    }
    throw wrongAnswer(request, reply, answer);
  }

  #compare(request: Request, reply: Reply, answer: Expected): void {
    if (!matches(answer, reply)) throw wrongAnswer(request, reply, answer);
    const { action } = request;
    const answers = 'guards' in action && Array.isArray(answer) ? answer[1] : answer;
    this.checked += !isWords(action) && Array.isArray(answers) ? answers.length : 1;
  }

  #repeat(back: number): void {
    this.#finishOpen();
    const session = this.#sessions.at(-1);
    const write = session?.writes.at(-1 - back);
    if (session !== undefined && write !== undefined && !this.isWatching)
      this.#run(this.#sendAgain(session, write));
  }

  *#sendAgain(session: Session, { number, request, manner, answer }: Session['writes'][number]): Task {
    const outcome = yield* this.#connection.send(
      commandsOf(request, manner, session, number),
      request,
      PLAIN,
    );
    const isKept = session.writes.every((later) => number > later.number - SESSION_WINDOW);
    this.#compare(request, outcome?.reply ?? null, isKept ? answer : new Refusal('is too old'));
  }

  #readBack(): void {
    const draft = this.#state.draft();
    const keys = [...this.#unread];
    this.#unread.clear();
    for (const [name, { database, key }] of keys) {
      const stored = draft.find(name);
      if (stored !== undefined) this.#readWhole(stored);
      else if (database !== CATALOGUE) this.#readStale(database, ['EXISTS', key]);
    }
  }

  #readAll(): void {
    const { records, nowMs } = this.#state;
    this.#unread.clear();
    for (const database of DATABASES) {
      this.#readStale(database, ['KEYS', '*']);
      this.#readStale(database, ['DBSIZE']);
    }
    const draft = this.#state.draft();
    for (const [name, stored] of records)
      if (isLive(stored, nowMs)) this.#readWhole(draft.find(name) ?? stored);
  }

  #readWhole(stored: Stored): void {
    const { database, key } = stored;
    if (stored.type === 'index' || stored.type === 'search') {
      const reads = stored.type === 'index' ? [searchOf(key)] : readsOfIndex(stored.content);
      for (const words of reads) this.#readStale(stored.content.database, words);
      return;
    }
    for (const words of dumpOf(stored)) this.#readStale(database, words);
    this.#readStale(database, ['PEXPIRETIME', key]);
    this.#check(() => {
      const found = this.#host.machine.read(
        { type: 'revisions', bucket: `db${database}`, keys: [bytesOf(key)] },
        0,
      );
      const revision = found === 'due' ? found : countOf(itemsOf(found)[0]);
      if (revision !== stored.revision)
        throw new Error(`${key} has the revision ${revision}, and not ${stored.revision}`);
    });
  }

  /** Such a read needs no tick, so it leaves expired keys where they are. */
  #readStale(database: number, action: Words): void {
    this.#send({ database, action, level: 1 });
  }

  #readChecked(): void {
    const [earlier, latest] = [this.#checkedState, this.#state.draft()];
    const since = earlier.revision;
    this.#checkedState = this.#state;
    for (const { database, key, revision } of earlier.draft().all()) {
      if (latest.find(nameOf(database, key))?.revision === revision) continue;
      const point = askOf({ database, action: ['EXISTS', key] })?.request as PointRead;
      const read = { type: 'txn-read', bucket: point.bucket, keys: [], since, points: [point] } as const;
      const result = this.#host.machine.read(read, 0);
      if (result !== 'due' && result.type === 'transaction' && result.branch === 'success')
        throw new Error(`${key} has changed after entry ${since}, but a checked read does not notice`);
    }
  }

  *#sweep(): Task {
    const host = this.#host;
    const { store, machine } = host;
    const ticksMax = SWEEP_TICKS_MAX + Math.floor(storeKeysIn(store, {}).length / SWEPT_EXPIRED_KEYS.value);
    for (let ticks = 0; machine.isTickDue(this.wallMs) || machine.isIndexing; ticks++) {
      if (ticks === ticksMax) throw new Error(`${ticks} ticks did not finish the sweep`);
      yield* host.write({ type: 'tick' });
    }
    const draft = this.latest();
    this.#events?.checkSwept(machine, draft);
    const count = DATABASES.flatMap((database) => storeKeysIn(store, bucketRange(`db${database}`))).length;
    const right = draft.all().length;
    const problem =
      count === right ? problemOfRecords(store) : `there are ${right} keys, but the store holds ${count}`;
    if (problem !== null) throw new Error(problem);
    if (host.answers.size > 0) throw new Error('a long answer stays open after its last piece');
  }
}

function commandsOf(
  request: Request,
  { rewording }: Manner,
  session: Session | undefined,
  number: number,
): Words[] {
  const { action } = request;
  const isReworded = rewording !== undefined && isWords(action);
  const commands = wireOf(
    isReworded ? { ...request, action: reworded(action, new SimRandom(`${rewording}`)) } : request,
  );
  if (session !== undefined)
    commands.push(['SESSION', 'DO', `${session.id}`, `${number}`, ...(commands.pop() ?? [])]);
  return commands;
}

function wrongAnswer(request: Request, reply: Reply, answer: Expected): Error {
  return new Error(
    `${describeRequest(request)}\nwas answered ${describe(reply)}\nthe model answers ${describe(answer)}`,
  );
}
