/**
 * A Redis on the simulated network, whose data is the reference model. It knows the commands of plain types and of JSON, and like a
 * Redis without modules no others. It pauses, is full for a while, and loses connections before or after an EXEC. It may also execute
 * an EXEC long after its connection has broken, as one behind a proxy does.
 */

import { sometimes } from '../../../../../src/base/rare.ts';
import { ReplyReader } from '../../../../../src/client/reply_reader.ts';
import type { Connection } from '../../../../../src/io/network.ts';
import { SimClock } from '../../../../env/clock.ts';
import { SimProcess } from '../../../../env/process.ts';
import type { SimRandom } from '../../../../env/random.ts';
import { Draft, nameOf, type Records, type Stored, TIMELESS } from '../../../model/database.ts';
import { execute } from '../../../model/execute.ts';
import { bytesOf, type Expected, Matcher, Refusal, replyOf } from '../../../model/reply.ts';
import type { Words } from '../../../model/syntax.ts';
import { repeat } from '../../profiles/profile.ts';
import type { WorldState } from '../../state.ts';

export const REDIS_ADDRESS = { host: 'redis', port: 6379 };
const KNOWN =
  /^(MULTI|EXEC|(UN)?WATCH|SELECT|INFO|DEL|GET|SET(RANGE|BIT)?|P(TTL|EXPIREAT|ERSIST)|JSON\.SET|H(SET|DEL|PEXPIREAT)|[LR](PUSH|POP)|L(SET|REM|INSERT)|[SZ](ADD|REM)|X[A-Z]+)$/;
const STEP_MS = 100;
const LATE_EXEC_PERMILLE = 400;

interface Session {
  readonly connection: Connection;
  database: number;
  /** Null outside a MULTI. */
  queued: Words[] | null;
  hasRefusal: boolean;
  /** The record that each watched key had. */
  readonly watched: Map<string, Stored | undefined>;
  isCut: boolean;
  readonly clearings: number;
}

export class SimRedis {
  records: Records = new Map();
  /** Called after each EXEC that was executed. */
  onExecuted = (): void => {};
  readonly #process: SimProcess;
  readonly #clock: SimClock;
  readonly #random: SimRandom;
  readonly #stopStorm: () => void;
  #cutPermille: number;
  #isFull = false;
  #clearings = 0;
  /** The broken connections whose EXEC is still on its way. */
  readonly #late: Session[] = [];

  constructor(world: WorldState) {
    const random = world.random.fork('redis');
    const process = new SimProcess(REDIS_ADDRESS.host, world.scheduler);
    const fail = (error: Error): void => world.fail('follower', `the simulated Redis fails: ${error.stack}`);
    process.onPanic = fail;
    this.#process = process;
    this.#random = random;
    this.#clock = new SimClock(world.scheduler, process, { offsetMs: 0, driftPpm: 0 });
    // A Redis whose clock is ahead lets keys expire that the cluster still changes.
    const aheadMs = random.pick([0, 0, 300, 3000, -3000, 3_600_000]);
    this.#clock.jumpWallMs(world.machine(1).clock.wallMs() + aheadMs - this.#clock.wallMs());
    this.#cutPermille = random.pick([0, 100, 200, 400]);
    const network = world.network.attach(process, REDIS_ADDRESS.host);
    process.run(() => network.listen(REDIS_ADDRESS, (connection) => this.#accept(connection), fail));
    const faultPermille = random.pick([0, 30, 100]);
    this.#stopStorm = repeat(world, STEP_MS, () => {
      if (random.chance(400)) this.#heal();
      if (!random.chance(faultPermille)) return;
      if (random.chance(700)) process.pause();
      else this.#isFull = true;
    });
  }

  get nowMs(): number {
    return Math.floor(this.#clock.wallMs());
  }

  onCalm(): void {
    this.#stopStorm();
    this.#cutPermille = 0;
    this.#heal();
  }

  /** Empties it. No EXEC of an earlier connection follows. */
  clear(): void {
    this.records = new Map();
    this.#clearings++;
  }

  #heal(): void {
    this.#isFull = false;
    this.#process.resume();
  }

  #accept(connection: Connection): void {
    const session: Session = {
      connection,
      database: 0,
      queued: null,
      hasRefusal: false,
      watched: new Map(),
      isCut: false,
      clearings: this.#clearings,
    };
    const reader = new ReplyReader();
    connection.handler = {
      onData: (bytes) => {
        reader.push(bytes);
        let replies = '';
        for (let next = reader.next(); next !== null && !session.isCut; next = reader.next()) {
          const words = replyOf(next) as Words;
          if (words[0] === 'EXEC' && this.#random.chance(this.#cutPermille)) this.#cut(session);
          else replies += encode(this.#answer(session, words));
        }
        if (replies !== '') connection.write(bytesOf(replies));
      },
      onEnd: () => connection.close(),
      onClose: () => {},
    };
  }

  #cut(session: Session): void {
    session.isCut = true;
    session.connection.destroy();
    const fate = this.#random.pick(['lost', 'executed', 'late', 'late']);
    if (fate === 'executed') this.#exec(session);
    else if (fate === 'late') this.#late.push(session);
  }

  #answer(session: Session, words: Words): Expected {
    const [verb] = words;
    if (verb === 'EXEC') return this.#exec(session);
    // The worst times are after the next attempt has read what Redis has, and after later writes.
    if (verb === 'MULTI' && this.#random.chance(LATE_EXEC_PERMILLE))
      for (const late of this.#late.splice(0)) this.#exec(late);
    const isOverLimit = this.#isFull && session.queued !== null;
    if (!KNOWN.test(verb) || isOverLimit) {
      session.hasRefusal ||= session.queued !== null;
      return new Refusal(KNOWN.test(verb) ? 'OOM command not allowed' : `ERR unknown command '${verb}'`);
    }
    if (session.queued !== null) return session.queued.push(words) && 'QUEUED';
    if (verb === 'INFO') return this.#info();
    if (verb === 'MULTI') session.queued = [];
    else if (verb === 'UNWATCH') session.watched.clear();
    else if (verb === 'WATCH') {
      const name = nameOf(session.database, words[1]);
      session.watched.getOrInsert(name, this.#draft().written(name));
    } else return this.#execute(session, [words])[0];
    return 'OK';
  }

  #exec(session: Session): Expected {
    const [{ queued, hasRefusal, watched }, draft] = [session, this.#draft()];
    const isChanged = [...watched].some(([name, stored]) => draft.written(name) !== stored);
    Object.assign(session, { queued: null, hasRefusal: false });
    watched.clear();
    if (hasRefusal) return new Refusal('EXECABORT Transaction discarded because of previous errors.');
    if (isChanged || session.clearings < this.#clearings) {
      sometimes('a watched key stops a MULTI of the Redis target');
      return NO_ARRAY;
    }
    const replies = this.#execute(session, queued ?? []);
    this.onExecuted();
    return replies;
  }

  /** As in Redis, a command that fails does not undo the others. */
  #execute(session: Session, commands: readonly Words[]): Expected[] {
    const draft = this.#draft();
    const replies = commands.map((action) => {
      if (action[0] !== 'SELECT') return execute({ database: session.database, action }, draft, 'one');
      session.database = Number(action[1]);
      return 'OK';
    });
    this.records = draft.records();
    return replies;
  }

  #info(): string {
    const databases = new Set(
      this.#draft()
        .all()
        .map(({ database }) => database),
    );
    return ['redis_version:8.0.0', ...[...databases].map((at) => `db${at}:keys=1`)].join('\r\n');
  }

  #draft(): Draft {
    const { nowMs } = this;
    return new Draft(this.records, { ...TIMELESS, nowMs: () => nowMs, expiredThroughMs: () => nowMs });
  }
}

const NO_ARRAY: Expected = [];

/** The target reads no reply that the model leaves open. */
function encode(reply: Expected): string {
  if (reply === NO_ARRAY) return '*-1\r\n';
  if (reply === null || reply instanceof Matcher) return '$-1\r\n';
  if (reply instanceof Refusal) return `-${reply.phrase}\r\n`;
  if (typeof reply === 'string') return `$${reply.length}\r\n${reply}\r\n`;
  return typeof reply === 'object' ? `*${reply.length}\r\n${reply.map(encode).join('')}` : `:${reply}\r\n`;
}
