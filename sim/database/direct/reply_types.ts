/** The model's replies are plain values. This checks the type that each has on the wire, by Redis' manual. */
import type { Received } from '../explore/run/resp_reader.ts';
import { ErrorReply } from '../model/reply.ts';
import type { Words } from '../model/syntax.ts';
import { parse } from '../model/table.ts';

/** A first byte in RESP3, the commands that have it, and an option that they need for it. */
const IN_RESP3: readonly (readonly [type: string, verbs: RegExp, option?: RegExp])[] = [
  [
    '%',
    /^(HGETALL|XREAD(GROUP)?|LCS|VINFO|\w+\.INFO|TS\.M(GET|(REV)?RANGE)|FT\.(SEARCH|AGGREGATE|HYBRID|SYNDUMP))$/,
  ],
  ['%', /^(XINFO|VINDEX)$/, /^(STREAM|INFO)$/],
  ['%', /^VSIM$/, /^WITH/],
  ['~', /^(SMEMBERS|SINTER|SUNION|SDIFF|SPOP|FT\.(TAGVALS|_LIST)|TS\.QUERYINDEX)$/],
  [',', /^(ZSCORE|ZINCRBY|ZADD|TDIGEST\.(MIN|MAX|TRIMMED_MEAN))$/],
  ['#', /^([BC]F\.(ADD|EXISTS)|CF\.(ADDNX|DEL)|V(ADD|REM|ISMEMBER|SETATTR|PROJECT))$/],
];
/** The type of RESP2 that each of those replaces. */
const REPLACED: Readonly<Record<string, string>> = { '%': '*', '~': '*', ',': '$', '#': ':' };
/** With scores or values, RESP3 has a list of pairs. */
const PAIRED = /^(Z(REV)?RANGE(BYSCORE)?|ZUNION|ZINTER|ZDIFF|ZRANDMEMBER|HRANDFIELD)$/;
/** Their shape follows their data. */
const FREE = /^(JSON\.|EVAL)/;

/** @throws Error */
export function checkType(words: Words, { reply, type }: Received, protocol: 2 | 3): void {
  if (reply instanceof ErrorReply || FREE.test(words[0])) return;
  const { args } = parse(words);
  const has = (option: RegExp): boolean => args.list.some(({ slot, word }) => !slot && option.test(word));
  let right = Array.isArray(reply)
    ? '*'
    : typeof reply !== 'string'
      ? ':'
      : reply === 'OK' || words[0] === 'TYPE'
        ? '+'
        : '$';
  if (reply === null) right = protocol === 3 ? '_' : type;
  else if (protocol === 3) {
    // A missing vector set has no map.
    if (words[0] === 'VSIM' && Array.isArray(reply) && reply.length === 0) return;
    const fits = ([own, verbs, option]: (typeof IN_RESP3)[number]): boolean =>
      REPLACED[own] === right && verbs.test(words[0]) && (option === undefined || has(option));
    right = IN_RESP3.find(fits)?.[0] ?? right;
    if (Array.isArray(reply) && PAIRED.test(words[0]) && has(/^WITH/) && !reply.every(Array.isArray))
      throw new Error(`${words[0]} answers no pairs in RESP3`);
  }
  if (type !== right)
    throw new Error(`in RESP${protocol}, the reply to ${words[0]} begins with ${type}, and not ${right}`);
}
