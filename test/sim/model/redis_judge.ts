/**
 * Sends the generator's commands to a real Redis, and compares its replies with the model's. The oracle holds the product to the
 * model, so together they hold it to Redis. A new command of the model is judged unless `LEFT_OUT` excuses it.
 *
 * All commands go in one MULTI, in which Redis' clock stands still. The model then repeats them at that very time.
 */
import { connect } from 'node:net';
import { RespReader } from '../../../sim/database/explore/run/resp_reader.ts';
import { DATABASES, type Family } from '../../../sim/database/model/command.ts';
import { hasRedisSizes } from '../../../sim/database/model/commands/bloom.ts';
import { cursorsOf } from '../../../sim/database/model/commands/filter_dumps.ts';
import { membersOf } from '../../../sim/database/model/commands/members.ts';
import { lastMsOf } from '../../../sim/database/model/commands/series_content.ts';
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

type Test = (text: string, ...stored: (Stored | undefined)[]) => boolean;

const like =
  (pattern: RegExp): Test =>
  (text) =>
    pattern.test(text);

/** The commands that are not sent, by the reason. The manual lists each difference. `stored` are the command's keys. */
const LEFT_OUT: Readonly<Record<string, Test>> = {
  'it is our own': like(/^(GETREV|SETX|RANGE|LIST|DROP|J[A-Z]+|XGROUP SETCONSUMER) |^SET .* (IF)?REV\b/s),
  'it shows how a value is stored': like(/^(DUMP|OBJECT|MEMORY) /),
  'the server decides where a page or a trim ends': like(/^[HSZ]?SCAN |^X(ADD|TRIM) .* ~ /s),
  'our sums are exact in decimal': like(/^H?INCRBYFLOAT /),
  'Redis overflows': like(/^BITFIELD .* (SAT|FAIL) .* -\d{19}\b|^DECRBY .* -9223372036854775808$/s),
  'Redis counts downwards only from 8.12': like(/^CMS.INCRBY .* -\d$/s),
  'Redis reports more fields': like(/^XINFO STREAM /),
  'Redis checks that the entry exists': like(/^XIDMPRECORD /),
  'Redis refuses a weight that is empty or begins with a blank': (text, stored) =>
    /^SORT/.test(text) && membersOf(stored).some((element) => /^(\s|$)/.test(element)),
  'Redis wraps an index beyond 32 bits': like(/^LSET .* -?\d{10,} /s),
  'Redis misses places near a pole': like(/^GEOADD .* -?8\d\.\d+ /s),
  "Redis' size of a Bloom filter may miss its error rate": (text, stored) =>
    /^BF\./.test(text) &&
    (/ REDISSIZE\b/.test(text) || (stored?.type === 'MBbloom--' && !hasRedisSizes(stored.content))),
  'Redis copies no filter or sketch': (text, stored) =>
    /^COPY /.test(text) && /^(MBbloom|CMSk|TopK|TDIS)/.test(stored?.type ?? ''),
  'Redis takes a piece beyond the end of a filter': (text, stored) =>
    stored?.type === 'MBbloomCF' &&
    Number(/^CF.LOADCHUNK .* (\d+) \0{4}$/s.exec(text)?.[1]) > Math.max(...cursorsOf(stored.content.layers)),
  'Redis dumps a whole layer from any cursor in it': (text, stored) =>
    /^CF.SCANDUMP/.test(text) &&
    stored?.type === 'MBbloomCF' &&
    ![0, ...cursorsOf(stored.content.layers)].some((cursor) => text.endsWith(` ${cursor}`)),
  'Redis overlooks the only observation of a digest': (text, stored) =>
    /^TDIGEST.(QUANT|CDF|TRIM|(REV)?RANK)/.test(text) &&
    stored?.type === 'TDIS-TYPE' &&
    stored.content.values.length === 1,
  'Redis may divide by 0 after it has merged coarse digests': (text, stored) =>
    /^TDIGEST.(QUANT|BY)/.test(text) && stored?.type === 'TDIS-TYPE' && stored.content.coarsest <= 10,
  "a module's clock goes on during a MULTI": like(/^TS.ADD .* \* |^TS.(IN|DE)CRBY (?!.* TIMESTAMP \d)/s),
  "Redis' index of labels mixes up the databases": (text, stored) =>
    /^(MOVE|COPY .* DB) /s.test(text) && stored?.type === 'TSDB-TYPE',
  'Redis 8.8 aggregates in the order of reading, and looks for no neighbours outside the range': (text) =>
    /^TS.M?(REV)?RANGE .* AGGREGATION /s.test(text) &&
    (/^TS.M?REVRANGE .* AGGREGATION \S*(first|last)/s.test(text) ||
      (/ EMPTY\b| AGGREGATION (?=\S*last)(?=\S*count(nan|all))/.test(text) && !/ - \+ /.test(text))),
  "Redis' twa differs beside NaN, and has other neighbours": (text, stored) =>
    / AGGREGATION \S*twa/.test(text) &&
    (/^TS.M| (EMPTY|LATEST|FILTER_BY_\w+)\b/.test(text) ||
      (stored?.type === 'TSDB-TYPE' && stored.content.samples.some(([, value]) => Number.isNaN(value)))),
  'Redis shows or counts samples that retention has ended': (text, stored) =>
    /^TS.(DEL|ALTER .* RETENTION) /s.test(text) &&
    stored?.type === 'TSDB-TYPE' &&
    stored.content.retentionMs > 0,
  'EMPTY fills all memory of Redis with the buckets of a long gap': like(
    /^TS.(M?ADD|(IN|DE)CRBY) .* \d{12}/s,
  ),
  "Redis sends a second reply if a rule's target refuses its sample": (text, ...stored) =>
    stored.some(
      (one, at) =>
        one?.type === 'TSDB-TYPE' &&
        (/^TS.CREATERULE/.test(text)
          ? at === 1 && one.content.samples.length + one.content.retentionMs + one.content.ignoredMs > 0
          : /^TS.(M?ADD|ALTER|(IN|DE)CRBY|DEL) /.test(text) && one.content.source !== null),
    ),
  'Redis misplaces a corrected bucket that is later than all in the target': (text, ...stored) =>
    stored.some(
      (one) =>
        one?.type === 'TSDB-TYPE' &&
        one.content.rules.length > 0 &&
        (/^TS.(MADD|DEL) /.test(text) ||
          Number(/^TS.ADD .*? (\d+) /s.exec(text)?.[1]) < lastMsOf(one.content)),
    ),
  "Redis' index keeps the labels of a series that another key replaces": (text, ...stored) =>
    /^(RENAME|COPY|RESTORE)/.test(text) && stored.at(-1)?.type === 'TSDB-TYPE',
  'Redis hides the dead links of a series': (text, stored) =>
    /^TS.INFO .* UNCHECKED$/s.test(text) &&
    stored?.type === 'TSDB-TYPE' &&
    (stored.content.rules.length > 0 || stored.content.source !== null),
  'Redis loses samples once its chunks must shrink': like(/^TS.ALTER .* CHUNK_SIZE /s),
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
export function differenceFromRedis(
  socket: string,
  family: Family,
  seed: number,
  count: number,
): Promise<string | null> {
  return differenceIn(socket, draw(family, seed, count));
}

/** The same for these commands, none of whose writes is left out. */
export async function differenceIn(socket: string, commands: readonly Words[]): Promise<string | null> {
  const { nowMs, replies } = await askRedis(socket, commands);
  const model = new Model(nowMs);
  for (const [at, words] of commands.entries()) {
    // At Redis' time other keys have expired than when the command was drawn.
    if (parse(words).row.access === 'read' && model.leavesOut(words)) continue;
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

  leavesOut(words: Words): boolean {
    const stored = parse(words).keys.map((key) => this.draft().find(nameOf(DATABASES[0], key)));
    return Object.values(LEFT_OUT).some((test) => test(words.join(' '), ...stored));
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
        if (model.leavesOut(words)) continue;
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
  const all = [['FLUSHALL'], ['MULTI'], ...clock, ...commands.map(inFirstDatabase), ['EXEC'], ['QUIT']];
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

/** Redis' compaction rules work only in database 0, which therefore stands for the model's. */
function inFirstDatabase(words: Words): Words {
  return parse(words).args.list.map(({ slot, word }) =>
    slot === 'database' && word === `${DATABASES[0]}` ? '0' : word,
  );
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
