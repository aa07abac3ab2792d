/**
 * A user's ACL rules keep changing, also between MULTI and EXEC, while it sends commands, scripts and scans. Each reply,
 * the final contents and ACL LOG are checked. Explorers send many more commands, but never change a logged-in user.
 */

import { utf8 } from '../../../src/codec/bytes.ts';
import type { Point, Write } from '../../../src/kv/request.ts';
import { type Answer, describeAnswer, isRefusal, refused } from '../../spec/answer.ts';
import { drawKeyCommand, meaningOf } from '../../spec/connection_commands.ts';
import { Draws } from '../../spec/draws.ts';
import { bind, isPoint, isRead } from '../../spec/meaning.ts';
import { type ModelStep, ReferenceModel } from '../../spec/model.ts';
import { drawKeyRules, ModelRights } from '../../spec/rights.ts';
import { CALLS_SCRIPT, expectedFromScript } from '../../spec/scripts.ts';
import { patternOf } from '../../spec/store_commands.ts';
import { anyOf } from '../explorer/judge.ts';
import type { Machine } from '../machine.ts';
import type { Caller } from './caller.ts';
import type { DirectedRun } from './directed_run.ts';

const STEPS = 40;
const BUCKETS = ['default', 'db1'];
const DENIED = refused('NOPERM');
/** Commands with these words depend on times or revisions. They are skipped here; the explorer clients test them. */
const LEFT_OUT = /^<|^(P?EX|PX|P?SETEX|GETEX|P?TTL|IFREV|REV|GETREV)(?!ISTS)/;
/** ACL rules to append to `+@all`, each with a pattern for the commands that it forbids. */
const BANS: readonly (readonly [string, RegExp])[] = [
  ['+get', /^$/],
  ['-GET -append -object|encoding', /^(GET|APPEND|OBJECT)$/],
  ['-@dangerous', /^(KEYS|FLUSHDB|FLUSHALL)$/],
  ['-@string +get +set', /^(J.*|[GS]ET.+|M[GS]ET.*|INCR.*|DECR.*|APPEND|STRLEN)$/],
  ['+del -del -memory -mset +mset', /^(DEL|MEMORY)$/],
  ['-select +select|1', /^SELECT 0$/],
  ['-@fast +@all -@slow +@read +@write +@scripting +@transaction -command|docs +acl', /^$/],
];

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
  #rights = new ModelRights([]);
  #banned = /^$/;
  /** The user is connected to this machine. */
  readonly #machine: Machine;
  #bucket = 'default';

  constructor(run: DirectedRun) {
    run.start();
    this.#run = run;
    this.#draws = new Draws(run.random, 'resp');
    this.#admin = run.call(run.random.pick(run.machines));
    this.#machine = run.random.pick(run.machines);
    this.#user = run.call(this.#machine);
    this.#changeRights();
  }

  run(): void {
    this.#user.ask('HELLO', this.#run.random.pick(['2', '3']), 'AUTH', 'ann', 'secret');
    this.#user.expect(['ACL', 'WHOAMI'], 'ann');
    const steps = [
      this.#alone,
      this.#multi,
      this.#multi,
      this.#script,
      this.#script,
      this.#scan,
      this.#scan,
      this.#select,
      this.#fill,
    ];
    for (let step = 0; step < STEPS; step++) {
      if (this.#run.random.chance(100)) this.#changeRights();
      if (this.#run.random.chance(40)) this.#flush();
      this.#run.random.pick(steps).call(this);
    }
    this.#checkLog();
    const session = String(this.#admin.ask('SESSION', 'OPEN'));
    this.#admin.expect(['SESSION', 'DO', session, '1', 'DEL', 'none'], 0);
    this.#user.expect(['SESSION', 'DO', session, '1', 'TXN', 'THEN'], refused('is not open'));
    this.#user.expect(['SESSION', 'CLOSE', session], 'OK');
    this.#admin.expect(['SESSION', 'DO', session, '2', 'DEL', 'none'], 0);
    this.#user.expect(['RESET'], 'RESET');
    for (const bucket of BUCKETS) {
      this.#user.expect(['USE', bucket], 'OK');
      this.#user.expect(['RANGE', '-', '+'], this.#model.read(fullRangeRead(bucket)));
    }
  }

  #changeRights(): void {
    const { random } = this.#run;
    const [bans, banned] = random.pick(BANS);
    const rules = drawKeyRules(random, [[], [], ['default'], ['def*', 'db?'], ['db1']]);
    this.#rights = new ModelRights(rules);
    this.#banned = banned;
    this.#admin.expect(
      ['ACL', 'SETUSER', 'ann', 'on', '>secret', 'allcommands', ...bans.split(' '), ...rules],
      'OK',
    );
    // The rules that ACL LIST shows must recreate the same user.
    const [listed] = this.#admin.ask('ACL', 'LIST') as string[];
    if (random.chance(500))
      this.#admin.expect(['ACL', 'SETUSER', 'ann', 'reset', ...listed.split(' ').slice(2)], 'OK');
    this.#run.settle();
  }

  /** ACL LOG must count every denial by its reason and object, and list the latest first. */
  #checkLog(): void {
    const denials = this.#user.errors.flatMap((text) => {
      const [, object, reason] =
        /NOPERM .* (?:run(?=.* command$)|access(?!.* command$)) the '(.*)' (\w+)/.exec(text) ?? [];
      return reason === undefined ? [] : [`${reason} ${object} ann`];
    });
    const auditor = this.#run.call(this.#machine);
    const entries = auditor.ask('ACL', 'LOG', '1000') as Answer[][];
    const logged = entries.flatMap((entry) =>
      Array<string>(Number(entry[1])).fill(`${entry[3]} ${entry[7]} ${entry[9]}`),
    );
    const ids = entries.map((entry) => Number(entry[15])).sort((a, b) => a - b);
    const isRight = logged[0] === denials.at(-1) && logged.sort().join() === denials.sort().join();
    if (!isRight || ids.some((id, at) => id !== at))
      throw new Error(`the denials were ${denials}, and ACL LOG is ${describeAnswer(entries)}`);
    auditor.expect(['ACL', 'LOG', 'RESET'], 'OK');
    auditor.expect(['ACL', 'LOG'], []);
  }

  /** Draws a command, preferring permitted ones. Otherwise most transactions would contain a denied command. */
  #draw(): Call {
    for (;;) {
      const words = drawKeyCommand(this.#draws);
      const meaning = meaningOf(words, 'resp');
      if (words.some((word) => LEFT_OUT.test(word)) || !isPoint(meaning)) continue;
      const call = { words, point: bind(meaning, this.#bucket) as Point };
      if (this.#may(call) || this.#run.random.chance(300)) return call;
    }
  }

  readonly #may = ({ words, point }: Call): boolean =>
    !this.#banned.test(words[0]) && this.#rights.may(point);

  #do(calls: readonly Call[]): Answer {
    return this.#model.run(
      1,
      calls.map(({ point }) => point),
    );
  }

  /** The administrator writes some keys. */
  #fill(): void {
    const pairs = this.#draws.some(() => this.#draws.pair());
    this.#admin.expect(['USE', this.#bucket], 'OK');
    this.#admin.expect(['MSET', ...pairs.flat()], 'OK');
    for (const [key, value] of pairs)
      this.#model.run(1, [{ type: 'set', bucket: this.#bucket, key: utf8(key), value: utf8(value) }]);
  }

  #alone(): void {
    const call = this.#draw();
    const right = this.#may(call) ? this.#do([call]) : DENIED;
    const words =
      isRead(call.point) && this.#run.random.chance(300) ? ['READ', 'LEASE', ...call.words] : call.words;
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

  #script(): void {
    const calls = this.#draws.some(() => this.#draw());
    const verb = this.#run.random.pick(['EVAL', 'EVAL', 'EVALSHA', 'EVAL_RO', 'EVALSHA_RO']);
    const source = verb.includes('SHA')
      ? String(this.#user.ask('SCRIPT', 'LOAD', CALLS_SCRIPT))
      : CALLS_SCRIPT;
    const isAllowed = calls.every((call) => this.#may(call) && (!verb.endsWith('_RO') || isRead(call.point)));
    this.#user.expect([verb, source, '0', ...calls.flatMap(withWordCount)], (actual) =>
      expectedFromScript(isAllowed ? this.#do(calls) : DENIED, actual),
    );
  }

  #scan(): void {
    const [bucket, pattern, user] = [this.#bucket, this.#draws.pattern(), this.#user];
    const [words, read] = this.#run.random.pick<[string[], ModelStep]>([
      [['DBSIZE'], { type: 'count', bucket }],
      [['KEYS', pattern], { type: 'keys', bucket, ...patternOf(pattern) }],
      [['RANGE', '-', '+', 'LIMIT', '2'], { ...fullRangeRead(bucket), limit: 2 }],
      [['RANGE', '-', '+', 'REVERSE'], { ...fullRangeRead(bucket), order: 'descending' }],
      [['RANDOMKEY'], { type: 'random-key', bucket, seed: 0 }],
      [['LIST', 'BUCKETS'], { type: 'list-buckets' }],
    ]);
    if (read.type !== 'list-buckets' && (this.#banned.test(words[0]) || !this.#rights.mayUse(bucket))) {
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
      user.expect(['EVAL', CALLS_SCRIPT, '0', ...[...before, { words }].flatMap(withWordCount)], form);
    else {
      user.expect(['MULTI'], 'OK');
      for (const call of [...before, { words }]) user.expect(call.words, 'QUEUED');
      user.expect(['EXEC'], form);
    }
  }

  #select(): void {
    const number = this.#run.random.below(BUCKETS.length);
    const isAllowed = this.#rights.mayUse(BUCKETS[number]) && !this.#banned.test(`SELECT ${number}`);
    this.#user.expect(['SELECT', String(number)], isAllowed ? 'OK' : DENIED);
    if (isAllowed) this.#bucket = BUCKETS[number];
  }

  #flush(): void {
    const [verb, write] = this.#run.random.pick<[string, Write]>([
      ['FLUSHDB', { type: 'drop-bucket', bucket: this.#bucket }],
      ['FLUSHALL', { type: 'drop-all' }],
    ]);
    const isAllowed = !this.#banned.test(verb) && this.#rights.may(write);
    this.#user.expect([verb], isAllowed ? this.#model.apply(1, 0, write) : DENIED);
  }
}

function withWordCount({ words }: Pick<Call, 'words'>): string[] {
  return [String(words.length), ...words];
}

function fullRangeRead(bucket: string): ModelStep & { type: 'range' } {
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
