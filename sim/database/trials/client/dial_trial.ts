/**
 * Runs the client library against fake nodes that refuse connections, stay silent, disconnect or send garbage. Each command
 * must finish once, in time, with the documented code. Writes of the `OnceWriter` take effect once and in order, or never if
 * they were refused.
 */
import { type Address, parseAddresses } from '../../../../src/base/address.ts';
import type { Outcome } from '../../../../src/base/errors.ts';
import { ClientError } from '../../../../src/client/client_error.ts';
import { CommandConnection } from '../../../../src/client/command_connection.ts';
import { OnceWriter } from '../../../../src/client/once_writer.ts';
import { type ClientReply, ReplyReader } from '../../../../src/client/reply_reader.ts';
import { utf8 } from '../../../../src/codec/bytes.ts';
import { SimClock } from '../../../env/clock.ts';
import { SimNetwork } from '../../../env/network.ts';
import { SimProcess } from '../../../env/process.ts';
import type { SimRandom } from '../../../env/random.ts';
import { Scheduler } from '../../../env/scheduler.ts';
import { Trace } from '../../../env/trace.ts';
import { type Mark, runTrial } from '../trial.ts';
import { BABBLE, FakeCluster, MOODS, type Mood } from './fake_node.ts';
import { drawReply, writeReply } from './reply_draws.ts';

const NODES = 'node1:7001, [2001:db8::2]:7001\nNode3:65535';
const TIMEOUT_MS = 6000;
const OPENING_MS = 1000;
/** The client's timeout for a connection or a reply. */
const ATTEMPT_MS = 5000;
const ROUNDS_MAX = 12;
const WRITES_MAX = 3;
const CONNECTIONS = 4;
const REPLIES = 12;
/** Every command must finish within this time. */
const PATIENCE_MS = ROUNDS_MAX * WRITES_MAX * (TIMEOUT_MS + 2 * ATTEMPT_MS);
/** The nodes change their behaviour within this time. */
const CHANGES_MS = 3000;
const US_PER_MS = 1000;

export function tryDialling(random: SimRandom, mark?: Mark): string | null {
  return runTrial(random, mark, [], () => {
    checkSplitRepliesParse(random);
    checkInvalidRepliesRejected();
    new DialTrial(random).run();
  });
}

/** Checks that the reply reader rejects bytes that are not a valid reply. */
function checkInvalidRepliesRejected(): void {
  for (const text of BABBLE) {
    const reader = new ReplyReader();
    reader.push(utf8(text));
    let found: ClientReply | null = null;
    try {
      found = reader.next();
    } catch {
      continue;
    }
    throw new Error(`${JSON.stringify(text)} is read as ${JSON.stringify(found)}`);
  }
}

/** Replies must parse correctly wherever the bytes are split. */
function checkSplitRepliesParse(random: SimRandom): void {
  const replies = Array.from({ length: REPLIES }, () => drawReply(random, 0));
  const bytes = utf8(replies.map(writeReply).join(''));
  const reader = new ReplyReader();
  const found: ClientReply[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + random.between(1, random.pick([1, 20, bytes.length]));
    reader.push(bytes.slice(at, end));
    at = end;
    for (let reply = reader.next(); reply !== null; reply = reader.next()) found.push(reply);
  }
  const [expected, read] = [replies, found].map((list) => list.map(writeReply).join(''));
  if (read !== expected) throw new Error(`${JSON.stringify(expected)} is read as ${JSON.stringify(read)}`);
}

interface TrackedCommand {
  readonly word: string;
  /** What happened to the command. `none`: it had no effect; `unknown`: it may have had one. */
  state: 'asked' | 'done' | 'none' | 'unknown';
}

class DialTrial {
  readonly #random: SimRandom;
  readonly #scheduler = new Scheduler();
  readonly #network: SimNetwork;
  readonly #cluster: FakeCluster;
  readonly #process: SimProcess;
  readonly #clock: SimClock;
  readonly #addresses: readonly Address[];
  readonly #moods = new Map<string, Mood>();
  readonly #asked: TrackedCommand[] = [];
  #failure: Error | null = null;

  constructor(random: SimRandom) {
    this.#random = random;
    const scheduler = this.#scheduler;
    this.#network = new SimNetwork({
      scheduler,
      random: random.fork('network'),
      trace: new Trace(),
      faults: { fragmentPermille: 300, refusePermille: random.pick([0, 300]) },
    });
    this.#cluster = new FakeCluster(random.fork('cluster'));
    this.#process = this.#makeProcess('client');
    this.#clock = new SimClock(scheduler, this.#process, { offsetMs: 0, driftPpm: 0 });
    const addresses = parseAddresses(NODES);
    if (!addresses.ok) throw new Error(addresses.why);
    this.#addresses = addresses.value;
    for (const address of this.#addresses) this.#listen(address);
  }

  run(): void {
    for (let count = 0; count < CONNECTIONS; count++) this.#tryConnection();
    this.#tryWriter();
    this.#checkWords();
    const { connections, timers } = this.#process.holdings;
    if (connections + timers > 0)
      throw new Error(`clients that are closed keep ${connections} connections and ${timers} timers`);
  }

  #makeProcess(name: string): SimProcess {
    const process = new SimProcess(name, this.#scheduler);
    process.onPanic = (error) => this.#fail(error);
    return process;
  }

  #fail(error: Error): void {
    this.#failure ??= error;
  }

  #pass(ms: number, isEnough: () => boolean = () => false): void {
    const end = this.#scheduler.nowUs + ms * US_PER_MS;
    while (!isEnough() && this.#failure === null && this.#scheduler.stepUntil(end)) {
      // The loop condition runs the events.
    }
    if (this.#failure !== null) throw this.#failure;
  }

  #listen({ host, port }: Address): void {
    const network = this.#network.attach(this.#makeProcess(host), host);
    const serve = (): Mood => this.#moods.get(host) ?? 'serves';
    network.listen(
      { host, port },
      (connection) => this.#cluster.serve(connection, serve),
      (error) => this.#fail(error),
    );
  }

  #drawMoods(): void {
    const random = this.#random;
    for (const { host } of this.#addresses) {
      this.#moods.set(host, random.pick(MOODS));
      if (random.chance(100)) this.#network.block('client', host);
      else this.#network.unblock('client', host);
    }
  }

  #isCut({ host }: Address): boolean {
    return this.#network.isBlocked('client', host) === 'blocked';
  }

  #calm(): void {
    this.#moods.clear();
    this.#network.healAll();
    this.#network.setFaults({ refusePermille: 0 });
  }

  #ask(word: string): TrackedCommand {
    const asked: TrackedCommand = { word, state: 'asked' };
    this.#asked.push(asked);
    return asked;
  }

  /** Sends a few commands on one connection and closes it at a random time. */
  #tryConnection(): void {
    const random = this.#random;
    const isCalm = random.chance(400);
    if (isCalm) this.#calm();
    else this.#drawMoods();
    const address = random.pick(this.#addresses);
    let opened: ClientError | null | undefined;
    const seams = { network: this.#network.attach(this.#process, 'client'), clock: this.#clock };
    const connection = new CommandConnection(seams, address, OPENING_MS, (error) => {
      if (opened !== undefined) this.#fail(new Error('the open callback of a connection ran twice'));
      opened = error;
      if (error === null) return;
      checkError(error, 'CONNECTION');
      if (!error.message.includes(address.host))
        throw new Error(`${error.message} does not name ${address.host}`);
    });
    const asked: TrackedCommand[] = [];
    let isClosed = false;
    const ask = (): void => {
      const one = this.#ask(`c${this.#asked.length}`);
      asked.push(one);
      const mustRefuse = isClosed;
      connection.ask(['APPEND', random.chance(500) ? 'k' : utf8('k'), one.word], (outcome) => {
        const earlier = asked.slice(0, asked.indexOf(one)).find(({ state }) => state === 'asked');
        if (earlier !== undefined) throw new Error(`${one.word} is answered before ${earlier.word}`);
        this.#onOutcome(one, outcome);
        if (mustRefuse && (outcome.ok || (outcome.error as ClientError).code !== 'CLOSED'))
          throw new Error(`${one.word} is sent over a connection that was closed`);
      });
    };
    for (let count = random.between(0, WRITES_MAX); count > 0; count--) ask();
    this.#pass(random.pick([0, 1, 100, OPENING_MS]));
    if (!isClosed && random.chance(500)) ask();
    // Some nodes never answer, so the client must close the connection.
    this.#pass(OPENING_MS + 1);
    if (opened === undefined) throw new Error(`the attempt to connect to ${address.host} never finished`);
    const isSilent =
      this.#moods.get(address.host) === 'says nothing' || opened !== null || this.#isCut(address);
    const waiting = isSilent ? undefined : asked.find(({ state }) => state === 'asked');
    const undone = isCalm ? asked.find(({ state }) => state !== 'done') : waiting;
    if (undone !== undefined) throw new Error(`${undone.word} is ${undone.state}, and its node has answered`);
    connection.close();
    isClosed = true;
    ask();
    connection.close();
    const unfinished = asked.find(({ state }) => state === 'asked');
    if (unfinished !== undefined)
      throw new Error(`${unfinished.word} did not fail when its connection was closed`);
    this.#pass(1);
  }

  #onOutcome(asked: TrackedCommand, outcome: Outcome<ClientReply>): void {
    const { word } = asked;
    if (asked.state !== 'asked') throw new Error(`${word} finished twice`);
    if (outcome.ok) {
      const reply = outcome.value;
      if (reply.type === 'integer') {
        asked.state = 'done';
        if (this.#cluster.words[reply.value - 1] !== word)
          throw new Error(`${word} gets the answer of another command`);
      } else if (reply.type !== 'error') throw new Error(`${word} is answered ${writeReply(reply)}`);
      else asked.state = reply.text.startsWith('ERR unknown outcome') ? 'unknown' : 'none';
      return;
    }
    const { error } = outcome;
    const code = error instanceof ClientError ? error.code : 'none';
    // A node refused to open a session for the writer.
    const isDenied = code === 'REPLY' && error.message === 'ERR not allowed';
    if (!isDenied) checkError(error, code === 'CLOSED' ? 'CLOSED' : 'CONNECTION');
    asked.state = code === 'CLOSED' || isDenied ? 'none' : 'unknown';
  }

  /** Checks that the `OnceWriter` applies each write once, whatever the nodes do. */
  #tryWriter(): void {
    const random = this.#random;
    const seams = { network: this.#network.attach(this.#process, 'client'), clock: this.#clock };
    const idleMs = random.pick([1000, 1_000_000]);
    const writer = new OnceWriter({ addresses: this.#addresses, timeoutMs: TIMEOUT_MS, idleMs }, seams);
    const write = (isClosed: boolean): void => {
      const isWrong = random.chance(100);
      const one = this.#ask(`${isWrong ? 'wrong' : 'w'}${this.#asked.length}`);
      writer.write(['APPEND', 'k', one.word], (outcome) => {
        this.#onOutcome(one, outcome);
        if (isWrong && one.state === 'done')
          throw new Error(`${one.word} is refused, and reported to be done`);
        if (isClosed !== (!outcome.ok && (outcome.error as ClientError).code === 'CLOSED'))
          throw new Error(
            `${one.word} is ${isClosed ? 'taken after' : 'refused before'} the client was closed`,
          );
      });
    };
    const isAnswered = (): boolean => this.#asked.every(({ state }) => state !== 'asked');
    for (let rounds = random.between(1, ROUNDS_MAX); rounds > 0; rounds--) {
      if (random.chance(500)) this.#drawMoods();
      else this.#calm();
      this.#planChanges();
      const writes = random.between(1, WRITES_MAX);
      for (let count = writes; count > 0; count--) write(false);
      if (random.chance(700)) this.#pass(writes * (TIMEOUT_MS + 2 * ATTEMPT_MS), isAnswered);
      else this.#pass(random.below(1000));
    }
    this.#pass(PATIENCE_MS, isAnswered);
    this.#pass(CHANGES_MS);
    this.#calm();
    let opened = 0;
    // The first write may hit a closed connection, and the second an expired session.
    for (let writes = 0; writes < 3; writes++) {
      opened = this.#cluster.opened;
      write(false);
      this.#pass(PATIENCE_MS, isAnswered);
    }
    if (this.#cluster.opened > opened) throw new Error('each write opens a session of its own');
    const last = this.#asked.at(-1);
    if (last?.state !== (last?.word.startsWith('wrong') ? 'none' : 'done'))
      throw new Error(`${last?.word} is ${last?.state}, and nothing is in its way`);
    let closed = 0;
    for (const _call of [1, 2]) writer.close(() => closed++);
    write(true);
    this.#pass(PATIENCE_MS, () => closed > 0);
    // Closing must end the last write's session. A newer one may exist, opened by a late request on an old connection.
    if (this.#cluster.sessions.has(this.#cluster.sessionOf.get(last.word) ?? 0))
      throw new Error('a client that is closed leaves its session');
    const unfinished = this.#asked.find(({ state }) => state === 'asked');
    if (unfinished !== undefined) throw new Error(`${unfinished.word} is neither answered nor given up`);
    if (closed !== 2) throw new Error(`only ${closed} of 2 close callbacks ran`);
    this.#pass(1);
  }

  /** Plans changes of behaviour that happen during the next requests. */
  #planChanges(): void {
    const random = this.#random;
    for (let count = random.below(4); count > 0; count--) {
      const change = random.pick([
        () => this.#drawMoods(),
        () => this.#calm(),
        // All sessions expire.
        () => this.#cluster.sessions.clear(),
      ]);
      this.#scheduler.after(random.below(random.pick([10, 300, CHANGES_MS])) * US_PER_MS, change);
    }
  }

  #checkWords(): void {
    const { words } = this.#cluster;
    let last = -1;
    for (const { word, state } of this.#asked) {
      const at = words.indexOf(word);
      if (words.indexOf(word, at + 1) > at && at >= 0) throw new Error(`${word} took effect twice`);
      if (state === 'done' && at < 0) throw new Error(`${word} is reported to be done, and is not`);
      if (state === 'none' && at >= 0) throw new Error(`${word} is reported to have no effect, and has one`);
      if (state !== 'done') continue;
      if (at < last) throw new Error(`${word} took effect before what was asked earlier`);
      last = at;
    }
  }
}

function checkError(error: Error, code: string): void {
  const isDocumented = error instanceof ClientError && error.code === code && error.name === 'ClientError';
  const isReadable = / /.test(error.message) && !/undefined|null|\[object/.test(error.message);
  const isUnsent = error.message.startsWith('not sent: ');
  if (!isDocumented || !isReadable || isUnsent !== (code === 'CLOSED')) throw error;
}
