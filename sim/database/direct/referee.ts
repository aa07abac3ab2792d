/**
 * Sends requests to the `Subject`, executes them on the reference model, and compares the replies.
 *
 * A write has one right answer. A read must show a state between its beginning and its end, and may show a key as expired only once an
 * entry has carried that time.
 */
import { PeerRevision } from '../../../src/base/peer_revision.ts';
import { SimRandom } from '../../env/random.ts';
import { type Draft, nameOf, type Stored } from '../model/database.ts';
import { DENIED, execute, isAllowed } from '../model/execute.ts';
import {
  describe,
  ErrorReply,
  type Expected,
  matches,
  Refusal,
  type Reply,
  UNREPORTED,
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
import { stringsIn } from '../world/oracle/commit_order.ts';
import type { Outcome } from './connection.ts';
import type { EventCheck } from './event_check.ts';
import type { Task } from './host.ts';
import { checkType } from './reply_types.ts';
import { State } from './state.ts';
import type { Manner } from './steps.ts';
import { PLAIN, type Subject } from './subject.ts';
import { isLeftOut } from './upgrade.ts';

/** A session keeps the answers of this many writes. */
const SESSION_WINDOW = 64;
const DAMAGE = /injected read failure|the reply is cut short|deleted, but how many/;
/** A malformed command names keys and indexes that are missing, but must be refused for its form. */
const MISSING = /no such (index|key)|unknown index|index not found|(key|alias) does(n't| not) exist/i;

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

export class Referee {
  /** How many commands' replies were compared with the model. */
  checked = 0;
  state: State;
  watched: Watched[] = [];
  readonly sessions: Session[] = [];
  /** By `nameOf`: the keys that writes have named since they were last read back. */
  readonly unread = new Map<string, Pick<Stored, 'database' | 'key'>>();
  readonly #subject: Subject;
  readonly #events: EventCheck | null;
  #wasIndexing = false;

  constructor(subject: Subject, events: EventCheck | null) {
    this.#subject = subject;
    this.#events = events;
    this.state = new State(new Map(), 0, 0, this.#indexes());
  }

  /** A draft on the model as the next write will find it. */
  readonly latest = (): Draft => this.state.draft(Math.max(this.#subject.wallMs, this.state.nowMs));

  onEntry(): void {
    const { records, nowMs, revision } = this.state;
    this.#enter(new State(records, Math.max(nowMs, this.#subject.wallMs), revision + 1, this.#indexes()));
  }

  send(request: Request, manner = PLAIN): void {
    if (isLeftOut(request.action, this.#subject, this.state)) return;
    // The next MULTI must find the watches.
    const own = 'watch' in request.action ? { ...manner, staysOpen: undefined } : manner;
    this.#subject.run(this.#exchange(request, manner), own);
  }

  /** Sends a write of the latest session again. */
  repeat(back: number): void {
    this.#subject.finishOpen();
    const session = this.sessions.at(-1);
    const write = session?.writes.at(-1 - back);
    if (session !== undefined && write !== undefined && this.watched.length === 0)
      this.#subject.run(this.#sendAgain(session, write));
  }

  /** Reads an aggregation page by page, while nothing changes. */
  *readPages(request: Request, rows: number): Task {
    const [{ connection, wallMs }, { database, action }] = [this.#subject, request];
    if (!isWords(action) || isLeftOut(action, this.#subject, this.state)) return;
    const start = this.state;
    let page = yield* connection.ask(database, [...action, 'WITHCURSOR', 'COUNT', `${rows}`]);
    const all: Reply[] = [UNREPORTED];
    while (Array.isArray(page)) {
      const [[, ...lines], cursor] = page;
      if (lines.length > rows || (lines.length < rows && cursor !== 0))
        throw new Error(`a page for ${rows} rows has ${lines.length}`);
      all.push(...lines);
      if (cursor === 0) break;
      page = yield* connection.ask(database, ['FT.CURSOR', 'READ', action[1], `${cursor}`]);
    }
    this.#explain(request, Array.isArray(page) ? all : page, start, wallMs);
  }

  /** A search in an entry may meet the backlog that the entry ends. */
  #indexes(): State['indexes'] {
    const [{ host, peerRevision }, wasIndexing] = [this.#subject, this.#wasIndexing];
    this.#wasIndexing = host.machine.isIndexing;
    return {
      isIndexed: !wasIndexing && !this.#wasIndexing,
      findsStrings: peerRevision < PeerRevision.OnlyDocuments,
    };
  }

  #enter(state: State): void {
    this.state.next = state;
    this.state = state;
  }

  *#exchange(request: Request, manner: Manner): Task {
    const { database, action, rules } = request;
    const [start, watched, { failures }] = [this.state, this.watched, this.#subject.host.reads];
    const groupMs = typeof request.level === 'number' ? 0 : this.#subject.wallMs;
    const session = request.isOnce && !rules && watched.length === 0 ? this.sessions.at(-1) : undefined;
    if (session !== undefined) session.lastNumber += 1 + (manner.skips ?? 0);
    const number = session?.lastNumber ?? 0;
    if (endsWatches(action)) this.watched = [];
    const outcome = yield* this.#subject.connection.send(
      commandsOf(request, manner, session, number),
      request,
      manner,
    );
    if (outcome === null) return;
    const { received } = outcome;
    const reply = manner.isResp3 ? asResp2(action, received.reply) : received.reply;
    if (isWords(action) && !request.isText) checkType(action, received, manner.isResp3 ? 3 : 2);
    const isDamaged =
      this.#subject.host.reads.failures > failures && reply instanceof ErrorReply && DAMAGE.test(reply.text);
    if ('inert' in action && reply instanceof ErrorReply && MISSING.test(reply.text))
      throw wrongAnswer(request, reply, new Refusal('its mistake'));
    if (rules && !isAllowed(action, Rights.of(rules))) return this.#compare(request, reply, DENIED);
    if ('multi' in action && this.#isAborted(watched, reply)) return;
    if (outcome.isWrite) {
      const draft = this.#draftOfWrite(request, outcome);
      const answer = execute(request, draft, 'one');
      session?.writes.push({ number, request, manner, answer });
      if (!isDamaged) this.#compare(request, reply, answer);
      this.#commit(request, draft, start);
      this.#events?.compare(
        this.#subject.host.machine,
        draft,
        action,
        this.#subject.host.reads.failures > failures,
      );
    } else if (!isDamaged) {
      this.#explain(request, reply, start, groupMs);
      const state = this.state;
      if ('watch' in action) this.watched.push(...action.watch.map((key) => ({ database, key, state })));
    }
  }

  #draftOfWrite({ action }: Request, { result }: Outcome): Draft {
    const nowMs = Math.max(this.#subject.wallMs, this.state.nowMs);
    const draft = this.state.draft(
      nowMs,
      nowMs,
      result && hasTrait(action, 'random') ? stringsIn(result) : [],
    );
    if (this.#events !== null) draft.events = [];
    return draft;
  }

  #commit(request: Request, draft: Draft, start: State): void {
    const { database, action } = request;
    const { nowMs, revision, indexes } = this.state;
    if (draft.changes.size > 0) {
      if (revision === start.revision) throw new Error(`${describeRequest(request)} has no entry`);
      this.#enter(new State(draft.records(), nowMs, revision, indexes));
    }
    for (const key of keysIn(action)) this.unread.set(nameOf(database, key), { database, key });
    for (const [name, stored = draft.base.get(name)] of draft.changes)
      if (stored) this.unread.set(name, stored);
  }

  /** EXEC must answer null if a watched key has changed. A leader may fail to tell whether a missing key has. */
  #isAborted(watched: readonly Watched[], reply: Reply): boolean {
    const changed = watched.find(({ database, key, state }) =>
      state.hasChanged(database, key, this.#subject.wallMs),
    );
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
      const loggedMs = this.state.nowMs;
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

  *#sendAgain(session: Session, { number, request, manner, answer }: Session['writes'][number]): Task {
    const outcome = yield* this.#subject.connection.send(
      commandsOf(request, manner, session, number),
      request,
      PLAIN,
    );
    const isKept = session.writes.every((later) => number > later.number - SESSION_WINDOW);
    this.#compare(request, outcome?.received.reply ?? null, isKept ? answer : new Refusal('is too old'));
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
