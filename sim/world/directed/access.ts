/**
 * A user whose ACL rules keep changing sends single commands, transactions, scripts, scans and feed requests. Each reply,
 * and the final contents, are checked against the reference model and the model of permissions.
 */

import { utf8 } from '../../../src/codec/bytes.ts';
import type { Point } from '../../../src/kv/request.ts';
import { type Answer, isRefusal, refused } from '../../spec/answer.ts';
import { drawKeyCommand, meaningOf } from '../../spec/connection_commands.ts';
import { Draws } from '../../spec/draws.ts';
import { bind, isPoint } from '../../spec/meaning.ts';
import { type ModelStep, ReferenceModel } from '../../spec/model.ts';
import { isReadVerb, ModelRights } from '../../spec/rights.ts';
import { CALLS_SCRIPT, expectedFromScript } from '../../spec/scripts.ts';
import { patternOf } from '../../spec/store_commands.ts';
import { anyOf } from '../explorer/judge.ts';
import type { Caller } from './caller.ts';
import type { DirectedRun } from './directed_run.ts';

const STEPS = 40;
const BUCKETS = ['default', 'db1'];
const DENIED = refused('NOPERM');
/** Words that involve times or revisions, which the explorers cover. */
const LEFT_OUT = /^<|^(P?EX|PX|P?SETEX|GETEX|P?TTL|IFREV|REV|GETREV)(?!ISTS)/;

interface Call {
  readonly words: readonly string[];
  readonly point: Point;
}

export function testAccess(run: DirectedRun): void {
  new AccessTest(run).run();
}

class AccessTest {
  readonly #draws: Draws;
  readonly #run: DirectedRun;
  readonly #model = new ReferenceModel();
  readonly #admin: Caller;
  readonly #user: Caller;
  #rights: ModelRights;
  #bucket = 'default';

  constructor(run: DirectedRun) {
    run.start();
    this.#run = run;
    this.#draws = new Draws(run.random, 'resp');
    this.#admin = run.call(run.random.pick(run.machines));
    this.#user = run.call(run.random.pick(run.machines));
    this.#rights = this.#changeRights();
  }

  run(): void {
    this.#user.ask('HELLO', this.#run.random.pick(['2', '3']), 'AUTH', 'ann', 'secret');
    this.#user.expect(['ACL', 'WHOAMI'], 'ann');
    const steps = [
      this.#alone,
      this.#multi,
      this.#multi,
      this.#txn,
      this.#script,
      this.#script,
      this.#scan,
      this.#scan,
      this.#feed,
      this.#select,
      this.#fill,
    ];
    for (let step = 0; step < STEPS; step++) {
      if (this.#run.random.chance(100)) this.#changeRights();
      if (this.#run.random.chance(40)) this.#flush();
      this.#run.random.pick(steps).call(this);
    }
    const session = String(this.#admin.ask('SESSION', 'OPEN'));
    this.#admin.expect(['SESSION', 'DO', session, '1', 'DEL', 'none'], 0);
    this.#user.expect(['SESSION', 'DO', session, '1', 'TXN', 'THEN'], refused('is not open'));
    this.#user.expect(['SESSION', 'CLOSE', session], 'OK');
    this.#admin.expect(['SESSION', 'DO', session, '2', 'DEL', 'none'], 0);
    this.#user.expect(['RESET'], 'RESET');
    for (const bucket of BUCKETS) {
      this.#user.expect(['USE', bucket], 'OK');
      this.#user.expect(['RANGE', '-', '+'], this.#model.read(wholeOf(bucket)));
    }
  }

  #changeRights(): ModelRights {
    this.#rights = new ModelRights(this.#run.random);
    this.#admin.expect(['ACL', 'SETUSER', 'ann', 'on', '>secret', ...this.#rights.rules], 'OK');
    this.#run.settle();
    return this.#rights;
  }

  /** Draws a command, usually a permitted one. Otherwise few transactions would be permitted. */
  #draw(): Call {
    for (;;) {
      const words = drawKeyCommand(this.#draws);
      const meaning = meaningOf(words, 'resp');
      if (words.some((word) => LEFT_OUT.test(word)) || !isPoint(meaning)) continue;
      const call = { words, point: bind(meaning, this.#bucket) as Point };
      if (this.#may(call) || this.#run.random.chance(300)) return call;
    }
  }

  readonly #may = ({ words, point }: Call): boolean => this.#rights.mayDo(words, point);

  #do(calls: readonly Call[]): Answer {
    return this.#model.run(
      1,
      calls.map(({ point }) => point),
    );
  }

  /** The administrator writes some keys, and returns them. */
  #fill(): string[] {
    const pairs = this.#draws.some(() => this.#draws.pair());
    this.#admin.expect(['USE', this.#bucket], 'OK');
    this.#admin.expect(['MSET', ...pairs.flat()], 'OK');
    for (const [key, value] of pairs)
      this.#model.run(1, [{ type: 'set', bucket: this.#bucket, key: utf8(key), value: utf8(value) }]);
    return [...new Set(pairs.map(([key]) => key))];
  }

  #alone(): void {
    const call = this.#draw();
    const right = this.#may(call) ? this.#do([call]) : DENIED;
    const words =
      isReadVerb(call.words[0]) && this.#run.random.chance(300)
        ? ['READ', 'LEASE', ...call.words]
        : call.words;
    this.#user.expect(words, (actual) =>
      Array.isArray(right)
        ? right[0]
        : right !== DENIED && actual !== DENIED && isRefusal(actual)
          ? actual
          : right,
    );
  }

  #multi(): void {
    const calls = this.#draws.some(() => this.#draw());
    this.#user.expect(['MULTI'], 'OK');
    for (const call of calls) this.#user.expect(call.words, this.#may(call) ? 'QUEUED' : DENIED);
    if (!calls.every(this.#may)) {
      this.#user.expect(['EXEC'], refused('Transaction discarded'));
      return;
    }
    if (this.#run.random.chance(400)) this.#changeRights();
    this.#user.expect(['EXEC'], calls.every(this.#may) ? this.#do(calls) : DENIED);
  }

  #txn(): void {
    const [key, then, otherwise] = [this.#draws.key(), this.#draw(), this.#draw()];
    const isThere = this.#model.find({ bucket: this.#bucket, key: utf8(key) }) !== null;
    const right =
      this.#rights.mayRead(key) && [then, otherwise].every(this.#may)
        ? this.#do([isThere ? then : otherwise])
        : DENIED;
    this.#user.expect(
      ['TXN', 'IF', 'EXISTS', key, 'THEN', ...counted(then), 'ELSE', ...counted(otherwise)],
      isRefusal(right) ? right : [Number(isThere), right],
    );
  }

  #script(): void {
    const calls = this.#draws.some(() => this.#draw());
    const verb = this.#run.random.pick(['EVAL', 'EVAL', 'EVALSHA', 'EVAL_RO', 'EVALSHA_RO']);
    const source = verb.includes('SHA')
      ? String(this.#user.ask('SCRIPT', 'LOAD', CALLS_SCRIPT))
      : CALLS_SCRIPT;
    const isAllowed = calls.every(
      (call) => this.#may(call) && (!verb.endsWith('_RO') || isReadVerb(call.words[0])),
    );
    this.#user.expect([verb, source, '0', ...calls.flatMap(counted)], (actual) =>
      expectedFromScript(isAllowed ? this.#do(calls) : DENIED, actual),
    );
  }

  #scan(): void {
    const [bucket, pattern, user] = [this.#bucket, this.#draws.pattern(), this.#user];
    const [words, read] = this.#run.random.pick<[string[], ModelStep]>([
      [['DBSIZE'], { type: 'count', bucket }],
      [['KEYS', pattern], { type: 'keys', bucket, ...patternOf(pattern) }],
      [['RANGE', '-', '+', 'LIMIT', '2'], { ...wholeOf(bucket), limit: 2 }],
      [['RANGE', '-', '+', 'REVERSE'], { ...wholeOf(bucket), order: 'descending' }],
      [['RANDOMKEY'], { type: 'random-key', bucket, seed: 0 }],
      [['LIST', 'BUCKETS'], { type: 'list-buckets' }],
    ]);
    if (read.type !== 'list-buckets' && !this.#rights.mayRun(words[0], bucket)) {
      user.expect(words, DENIED);
      return;
    }
    const way = this.#run.random.pick(['alone', 'multi', 'script']);
    const before = way === 'alone' ? [] : this.#draws.some(() => this.#draw()).filter(this.#may);
    const right = this.#model.run(1, [
      ...before.map(({ point }) => point),
      { ...read, ...this.#rights.view },
    ]);
    const form = (actual: Answer): Answer => {
      const isDrawn = read.type === 'random-key' && Array.isArray(right) && Array.isArray(actual);
      return expectedFromScript(isDrawn ? right.with(-1, anyOf(right.at(-1), actual.at(-1))) : right, actual);
    };
    if (way === 'alone') user.expect(words, (actual) => (form([actual]) as Answer[])[0]);
    else if (way === 'script')
      user.expect(['EVAL', CALLS_SCRIPT, '0', ...[...before, { words }].flatMap(counted)], form);
    else {
      user.expect(['MULTI'], 'OK');
      for (const call of [...before, { words }]) user.expect(call.words, 'QUEUED');
      user.expect(['EXEC'], form);
    }
  }

  #feed(): void {
    const [since] = this.#admin.ask('FEED', '$') as Answer[];
    const seen = this.#fill()
      .filter((key) => this.#rights.mayRead(key))
      .sort();
    this.#user.expect(['FEED', String(since)], (actual) => {
      if (!this.#rights.mayRun('FEED', this.#bucket)) return DENIED;
      const keys = Array.isArray(actual) ? actual[1].map(([, , key]: Answer[]) => key).sort() : null;
      return keys?.join() === seen.join() ? actual : seen;
    });
  }

  #select(): void {
    const number = this.#run.random.below(BUCKETS.length);
    const isAllowed = this.#rights.mayRun('SELECT', BUCKETS[number]);
    this.#user.expect(['SELECT', String(number)], isAllowed ? 'OK' : DENIED);
    if (isAllowed) this.#bucket = BUCKETS[number];
  }

  #flush(): void {
    const [verb, bucket] = this.#run.random.pick([
      ['FLUSHDB', this.#bucket],
      ['FLUSHALL', '*'],
    ]);
    const write =
      bucket === '*' ? ({ type: 'drop-all' } as const) : ({ type: 'drop-bucket', bucket } as const);
    this.#user.expect([verb], this.#rights.mayRun(verb, bucket) ? this.#model.apply(1, 0, write) : DENIED);
  }
}

function counted({ words }: Pick<Call, 'words'>): string[] {
  return [String(words.length), ...words];
}

function wholeOf(bucket: string): ModelStep & { type: 'range' } {
  return {
    type: 'range',
    bucket,
    from: utf8(''),
    to: null,
    prefix: utf8(''),
    limit: 100,
    answer: 'entries',
    order: 'ascending',
  };
}
