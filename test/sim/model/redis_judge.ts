/**
 * Sends the generator's commands to a real Redis, and compares its replies with the model's. The oracle holds the product to the
 * model, so together they hold it to Redis. A new command of the model is judged unless `LEFT_OUT` excuses it.
 *
 * All commands go in one MULTI, in which Redis' clock stands still. The model then repeats them at that very time.
 */
import { connect } from 'node:net';
import { RespReader } from '../../../sim/database/explore/run/resp_reader.ts';
import { DATABASES, type Family } from '../../../sim/database/model/command.ts';
import { membersOf } from '../../../sim/database/model/commands/members.ts';
import { Draft, nameOf, type Records, type Stored } from '../../../sim/database/model/database.ts';
import { execute } from '../../../sim/database/model/execute.ts';
import { Generator } from '../../../sim/database/model/generator.ts';
import {
  bytesOf,
  describe,
  ErrorReply,
  type Expected,
  groupsOf,
  inAnyOrder,
  matches,
  Refusal,
  type Reply,
} from '../../../sim/database/model/reply.ts';
import { commandsIn } from '../../../sim/database/model/request.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import { parse } from '../../../sim/database/model/table.ts';
import { encode } from '../../../sim/database/world/audit/wire.ts';
import { SimRandom } from '../../../sim/env/random.ts';

type Test = (text: string, stored: Stored | undefined) => boolean;

const like =
  (pattern: RegExp): Test =>
  (text) =>
    pattern.test(text);

/** The commands that are not sent, by the reason. The manual lists each difference. `stored` is the command's first key. */
const LEFT_OUT: Readonly<Record<string, Test>> = {
  'it is our own': like(/^(GETREV|SETX|RANGE|LIST|DROP|J[A-Z]+|XGROUP SETCONSUMER) |^SET .* (IF)?REV\b/s),
  'it shows how a value is stored': like(/^(DUMP|OBJECT|MEMORY) /),
  'the server decides where a page or a trim ends': like(/^[HSZ]?SCAN |^X(ADD|TRIM) .* ~ /s),
  'our sums are exact in decimal': like(/^H?INCRBYFLOAT /),
  'Redis overflows': like(/^BITFIELD .* (SAT|FAIL) .* -\d{19}\b|^DECRBY .* -9223372036854775808$/s),
  'Redis reports more fields': like(/^XINFO STREAM /),
  'Redis checks that the entry exists': like(/^XIDMPRECORD /),
  'Redis refuses a weight that is empty or begins with a blank': (text, stored) =>
    /^SORT/.test(text) && membersOf(stored).some((element) => /^(\s|$)/.test(element)),
  'Redis wraps an index beyond 32 bits': like(/^LSET .* -?\d{10,} /s),
  'Redis misses places near a pole': like(/^GEOADD .* -?8\d\.\d+ /s),
  'a set has no order': (text, stored) => /^SORT.* BY (#|nosort)/s.test(text) && stored?.type === 'set',
  'the scores differ, so a range of names is undefined': (text, stored) =>
    /LEX/.test(text) && stored?.type === 'zset' && new Set(stored.content.values()).size > 1,
};

/** Redis may order the items of these replies in any way. The number is the width of an item. */
const UNORDERED: Readonly<Record<string, number>> = {
  HGETALL: 2,
  ...Object.fromEntries('HKEYS HVALS KEYS SDIFF SINTER SMEMBERS SUNION'.split(' ').map((verb) => [verb, 1])),
};

/** Absolute times are drawn around one of these, so it is certain whether they have passed. */
const DRAWN_AT_MS = [1e12, 4e12];
const SHOWN_COMMANDS = 6;

/** Returns the first difference, or null. */
export async function differenceFromRedis(
  socket: string,
  family: Family,
  seed: number,
  count: number,
): Promise<string | null> {
  const commands = draw(family, seed, count);
  const { nowMs, replies } = await askRedis(socket, commands);
  const model = new Model(nowMs);
  for (const [at, words] of commands.entries()) {
    const reply = replies[at];
    const expected = model.execute(words, reply);
    if (agrees(words, expected, reply)) continue;
    const { keys } = parse(words);
    const earlier = commands.slice(0, at).filter((one) => parse(one).keys.some((key) => keys.includes(key)));
    return [
      `Redis answers ${describe(reply)}`,
      `the model answers ${describe(expected)}`,
      `to ${describe(words)}, after`,
      ...earlier.slice(-SHOWN_COMMANDS).map(describe),
    ].join('\n');
  }
  return null;
}

class Model {
  readonly #nowMs: number;
  #records: Records = new Map();

  constructor(nowMs: number) {
    this.#nowMs = nowMs;
  }

  draft(chosen: readonly string[] = []): Draft {
    const nowMs = (): number => this.#nowMs;
    return new Draft(this.#records, { nowMs, expiredThroughMs: nowMs, revision: () => 1, chosen });
  }

  /** @param reply Tells a write that picks at random what it has picked. */
  execute(words: Words, reply: Reply = null): Expected {
    const draft = this.draft([reply].flat().filter((item) => typeof item === 'string'));
    const expected = execute({ database: DATABASES[0], action: words }, draft, 'one');
    this.#records = draft.records();
    return expected;
  }
}

function draw(family: Family, seed: number, count: number): Words[] {
  const model = new Model(DRAWN_AT_MS[seed % DRAWN_AT_MS.length]);
  const generator = new Generator({
    random: new SimRandom(`${family.name} ${seed}`),
    latest: () => model.draft(),
    without: ['only-in-script'],
    chosen: [family],
  });
  const commands: Words[] = [];
  while (commands.length < count) {
    for (const { action } of [generator.request('store'), ...generator.inspection()]) {
      for (const words of commandsIn(action)) {
        const stored = model.draft().find(nameOf(DATABASES[0], parse(words).keys[0]));
        if (Object.values(LEFT_OUT).some((test) => test(words.join(' '), stored))) continue;
        commands.push(words);
        model.execute(words);
      }
    }
  }
  return commands;
}

async function askRedis(
  path: string,
  commands: readonly Words[],
): Promise<{ nowMs: number; replies: Reply[] }> {
  const clock = [
    ['SET', 'clock', '', 'PX', '1'],
    ['PEXPIRETIME', 'clock'],
    ['DEL', 'clock'],
  ];
  const all = [
    ['FLUSHALL'],
    ['SELECT', `${DATABASES[0]}`],
    ['MULTI'],
    ...clock,
    ...commands,
    ['EXEC'],
    ['QUIT'],
  ];
  const socket = connect(path);
  socket.write(bytesOf(encode(all)));
  const reader = new RespReader();
  reader.push(Buffer.concat(await socket.toArray()));
  const answers = all.map((words) => {
    const reply = reader.next()?.reply ?? null;
    if (reply instanceof ErrorReply) throw new Error(`Redis refuses ${describe(words)}: ${reply.text}`);
    return reply;
  });
  const replies = answers.at(-2) as Reply[];
  return { nowMs: Number(replies[1]) - 1, replies: replies.slice(clock.length) };
}

/** The texts of errors are our own. */
function agrees([verb]: Words, expected: Expected, reply: Reply): boolean {
  if (expected instanceof Refusal) return reply instanceof ErrorReply;
  if (verb.startsWith('Z') && matches(expected, withoutMinusZero(reply))) return true;
  const isUnordered = verb in UNORDERED && Array.isArray(expected);
  return matches(isUnordered ? inAnyOrder(groupsOf<string>(expected, UNORDERED[verb])) : expected, reply);
}

function withoutMinusZero(reply: Reply): Reply {
  return Array.isArray(reply) ? reply.map(withoutMinusZero) : reply === '-0' ? '0' : reply;
}
