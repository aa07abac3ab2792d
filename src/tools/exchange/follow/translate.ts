/**
 * Turns a write of Redis' replication stream into the commands that do the same here, with its expiry held.
 *
 * Redis has already made its writes deterministic, and sends only those that changed something. So conditions can be dropped,
 * including those that a node does not know. Before version 7, it sends expiries as durations.
 */

import { COUNTER_BYTES } from '../../../kinds/count_min/sketch.ts';
import { CHECKSUM_BYTES, Checksum } from '../../../kinds/rdb/layout.ts';
import { readPayload } from '../../../kinds/rdb/read_rdb.ts';
import { LASTING_MEMBERS } from '../../../kinds/rdb/read_value.ts';
import { derivedIdOfWords } from '../../../kinds/stream/idempotency.ts';
import type { Warn } from '../export_run.ts';
import { toBuffer } from '../record.ts';
import { held } from './held_expiry.ts';

type Command = readonly Buffer[];
type Translate = (words: Command, nowMs: number, omit: Warn) => Command[];

const [DEL, SET, PXAT, PEXPIREAT, KEEPTTL] = ['DEL', 'SET', 'PXAT', 'PEXPIREAT', 'KEEPTTL'].map(toBuffer);
const XIDMPRECORD = toBuffer('XIDMPRECORD');
const [BF_INSERT, REDISSIZE, ITEMS] = ['BF.INSERT', 'REDISSIZE', 'ITEMS'].map(toBuffer);
const TIME_OPTIONS = ['EX', 'PX', 'EXAT', 'PXAT'];
/** The conditions of SET that have an argument. */
const COMPARISONS = ['IFEQ', 'IFNE', 'IFDEQ', 'IFDNE'];

/** How many words each option of XADD and XTRIM has. A threshold may have one more, its `=` or `~`. */
const OPTION_WORDS = new Map(
  Object.entries({
    NOMKSTREAM: 1,
    KEEPREF: 1,
    DELREF: 1,
    ACKED: 1,
    MAXLEN: 2,
    MINID: 2,
    LIMIT: 2,
    IDMPAUTO: 2,
    IDMP: 3,
  }),
);

export const INDEXES_NOT_COPIED = 'search indexes are not copied';

const TRANSLATIONS: Readonly<Record<string, Translate>> = {
  SET: (words, nowMs) => [
    words.length === 3 ? words : [...words.slice(0, 3), ...expiryOf(words.slice(3), nowMs)],
  ],
  SETEX: ([, key, time, value], nowMs) => [[SET, key, value, PXAT, heldTime('EX', time, nowMs)]],
  PSETEX: ([, key, time, value], nowMs) => [[SET, key, value, PXAT, heldTime('PX', time, nowMs)]],
  MSETEX([, count, ...rest], nowMs) {
    const pairs = numberOf(count);
    const expiry = expiryOf(rest.slice(2 * pairs), nowMs);
    return Array.from({ length: pairs }, (_none, at) => [SET, rest[2 * at], rest[2 * at + 1], ...expiry]);
  },
  EXPIRE: expires('EX'),
  PEXPIRE: expires('PX'),
  EXPIREAT: expires('EXAT'),
  PEXPIREAT: expires('PXAT'),
  HPEXPIREAT: ([verb, key, time, ...rest]) => [[verb, key, held(numberOf(time)), ...rest]],
  HSETEX(words, nowMs) {
    const start = words.findIndex((word, at) => at >= 2 && upper(word) === 'FIELDS');
    const end = start + 2 + 2 * numberOf(words[start + 1]);
    const options = [...words.slice(2, start), ...words.slice(end)];
    return [[words[0], words[1], ...expiryOf(options, nowMs), ...words.slice(start, end)]];
  },
  DELEX: ([, key]) => [[DEL, key]],
  XADD: withPlainOptions,
  XTRIM: withPlainOptions,
  // A filter of another size would take other items for known ones, and be full at another time.
  'BF.RESERVE': (words) => [[...words, REDISSIZE]],
  'BF.INSERT': ([verb, key, ...rest]) => [[verb, key, REDISSIZE, ...rest]],
  'BF.ADD': addToBloom,
  'BF.MADD': addToBloom,
  'CMS.INITBYDIM': withoutCellSize,
  'CMS.INITBYPROB': withoutCellSize,
  // A list here draws its own random numbers.
  'TOPK._ADD_SEEDED': ([, key, , ...items]) => [[toBuffer('TOPK.ADD'), key, ...items]],
  'TOPK._INCRBY_SEEDED': ([, key, , ...pairs]) => [[toBuffer('TOPK.INCRBY'), key, ...pairs]],
  // A native bitmap is a string here. Its conversion creates a missing key.
  BITCONVERT: ([, key]) => [['SETNX', key, ''].map(toBuffer)],
  BITROAROP: ([, ...rest]) => [[toBuffer('BITOP'), ...rest]],
  // A node evicts no key.
  BLESS: () => [],
  SADDEX(words, nowMs, omit) {
    const start = 2 + words.findIndex((word, at) => at >= 2 && upper(word) === 'MEMBERS');
    const end = start + numberOf(words[start - 1]);
    if (expiryOf([...words.slice(2, start - 2), ...words.slice(end)], nowMs).length > 1)
      omit(LASTING_MEMBERS);
    return [[toBuffer('SADD'), words[1], ...words.slice(start, end)]];
  },
  SPEXPIREAT(_words, _nowMs, omit) {
    omit(LASTING_MEMBERS);
    return [];
  },
  SPERSIST: () => [],
  RESTORE: restore,
  'RESTORE-ASKING': restore,
};

/**
 * If there are several commands, repeating them from the first does no harm: at worst a node refuses an XADD that it has.
 * @param verb In upper case.
 * @param omit Gets what the key loses.
 * @throws RdbError if RESTORE has a value that cannot be read
 */
export function translate(verb: string, words: Command, nowMs: number, omit: Warn = () => {}): Command[] {
  return Object.hasOwn(TRANSLATIONS, verb) ? TRANSLATIONS[verb](words, nowMs, omit) : [words];
}

/** Such a command must not run here: it would change an index that has only the same name. */
export function isOfSearchIndex(verb: string): boolean {
  return /^_?FT\.(?!SUG)/.test(verb);
}

export function upper(word: Buffer): string {
  return word.toString('latin1', 0, 32).toUpperCase();
}

/** Redis skips an increment that overflows a counter, and its append-only files do not tell which. */
function withoutCellSize(words: Command, _nowMs: number, omit: Warn): Command[] {
  if (words.length > 5 && numberOf(words[5]) !== COUNTER_BYTES)
    omit(`its counters have ${COUNTER_BYTES} bytes in the copy, so they overflow at another count`);
  return [words.slice(0, 4)];
}

function addToBloom([, key, ...items]: Command): Command[] {
  return [[BF_INSERT, key, REDISSIZE, ITEMS, ...items]];
}

function expires(unit: string): Translate {
  return ([, key, time], nowMs) => [[PEXPIREAT, key, heldTime(unit, time, nowMs)]];
}

/** Keeps only what the options say about expiry. */
function expiryOf(options: Command, nowMs: number): Buffer[] {
  for (let at = 0; at < options.length; at++) {
    const option = upper(options[at]);
    if (option === 'KEEPTTL') return [KEEPTTL];
    if (TIME_OPTIONS.includes(option)) return [PXAT, heldTime(option, options[at + 1], nowMs)];
    if (COMPARISONS.includes(option)) at++;
  }
  return [];
}

function heldTime(unit: string, time: Buffer, nowMs: number): Buffer {
  return held(numberOf(time) * (unit.startsWith('P') ? 1 : 1000) + (unit.endsWith('AT') ? 0 : nowMs));
}

/**
 * Redis has made the threshold exact, but leaves LIMIT in place. KEEPREF is the default. IDMP has done its work, and its id follows
 * in a command of its own, so that a node that refuses the id still gets the entry.
 */
function withPlainOptions(words: Command): Command[] {
  const { options, end } = streamOptionsOf(words);
  const kept = options.filter(([name]) => !/^(LIMIT|KEEPREF|IDMP|IDMPAUTO)$/.test(upper(name)));
  const plain = words.slice(0, 2).concat(kept.flat(), words.slice(end));
  const sender = options.find(([name]) => upper(name).startsWith('IDMP'));
  if (sender === undefined) return [plain];
  const idempotencyId = sender[2] ?? toBuffer(derivedIdOfWords(words.slice(end + 1)));
  return [plain, [XIDMPRECORD, words[1], sender[1], idempotencyId, words[end]]];
}

/** The options of XADD or XTRIM, and the position after them. */
export function streamOptionsOf(words: Command): { options: Command[]; end: number } {
  const options: Command[] = [];
  let end = 2;
  while (end < words.length) {
    const name = upper(words[end]);
    const hasSign = /^(MAXLEN|MINID)$/.test(name) && /^[=~]$/.test(upper(words[end + 1]));
    const length = hasSign ? 3 : OPTION_WORDS.get(name);
    if (length === undefined) break;
    options.push(words.slice(end, end + length));
    end += length;
  }
  return { options, end };
}

function restore([, key, time, payload, ...options]: Command, nowMs: number, omit: Warn): Command[] {
  const ms = numberOf(time);
  const expiresAtMs = ms === 0 ? null : ms + (options.some((word) => upper(word) === 'ABSTTL') ? 0 : nowMs);
  return [...readPayload(key, withChecksum(payload), { expiresAtMs, nowMs })].flatMap((part) => {
    if (part.type === 'command') return translate(upper(part.words[0]), part.words, nowMs);
    omit(part.why);
    return [];
  });
}

/** Redis 8.10 sends HIMPORT as a RESTORE whose checksum is 0. */
function withChecksum(payload: Buffer): Buffer {
  if (payload.subarray(-CHECKSUM_BYTES).some((byte) => byte !== 0)) return payload;
  const summed = payload.subarray(0, -CHECKSUM_BYTES);
  return Buffer.concat([summed, new Checksum().add(summed).finish()]);
}

export function numberOf(word: Buffer): number {
  return Number(word.toString('latin1'));
}
