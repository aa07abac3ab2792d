/** The options with which a command creates or alters a series. */

import * as field from '../../kv/requests/field_codecs.ts';
import { type Invalid, integerIn, invalid, isInvalid, wrongCount } from '../../protocol/arguments.ts';
import { parseDouble } from '../collection/member_arguments.ts';
import type { Label } from './series/properties.ts';
import { POLICIES, type Policy, type Settings } from './series/settings.ts';
import { indexOfWord, nameIn, parseInteger, refusal, type Words } from './series/words.ts';

/** Null: not given. */
export type Options = { readonly [Name in keyof Settings]: Settings[Name] | null } & {
  readonly type: 'options';
  /** Names and values, alternating. */
  readonly labels: Words | null;
};

export const POLICY = field.oneOf(...POLICIES);
export const OPTIONS = field.union<Options>(
  {
    options: {
      retentionMs: field.numberOrNull,
      chunkBytes: field.numberOrNull,
      isCompressed: field.nullable(field.flag),
      policy: field.nullable(POLICY),
      ignoredMs: field.numberOrNull,
      ignoredChange: field.nullable(field.double),
      labels: field.nullable(field.list(field.bytes)),
    },
  },
  'options of a series',
);

/** The limits of Redis. */
export const CHUNK_BYTES_MIN = 48;
export const CHUNK_BYTES_MAX = 1024 * 1024;
const LABEL_BYTES_MAX = 1024 * 1024;
/** Filters use them. */
const NOT_IN_LABEL_VALUES = [...'(),'].map((sign) => sign.charCodeAt(0));

export function withOptions(settings: Settings, options: Options): Settings {
  return {
    retentionMs: options.retentionMs ?? settings.retentionMs,
    chunkBytes: options.chunkBytes ?? settings.chunkBytes,
    isCompressed: options.isCompressed ?? settings.isCompressed,
    policy: options.policy ?? settings.policy,
    ignoredMs: options.ignoredMs ?? settings.ignoredMs,
    ignoredChange: options.ignoredChange ?? settings.ignoredChange,
  };
}

/** A last name without a value is dropped. */
export function labelsIn(words: Words): Label[] {
  return Array.from({ length: words.length >> 1 }, (_none, at) => [words[2 * at], words[2 * at + 1]]);
}

/** LABELS takes all words after it. */
export function beforeLabels(words: Words): Words {
  const at = indexOfWord(words, 'LABELS');
  return at < 0 ? words : words.slice(0, at);
}

export function parseOptions(all: Words, verb: string): Options | Invalid {
  const words = beforeLabels(all);
  const labels = words === all ? null : all.slice(words.length + 1);
  const refused = labels && checkLabels(labels);
  if (refused !== null) return refused;
  const retentionMs = parseOption(words, 'RETENTION', parseRetention);
  if (isRefusal(retentionMs)) return retentionMs;
  const chunkBytes = parseOption(words, 'CHUNK_SIZE', parseChunkBytes);
  if (isRefusal(chunkBytes)) return chunkBytes;
  const isCompressed = parseEncoding(words, verb);
  if (isRefusal(isCompressed)) return isCompressed;
  const policy = parsePolicy(words, 'DUPLICATE_POLICY');
  if (isRefusal(policy)) return policy;
  const ignored = parseOption(words, 'IGNORE', parseIgnored);
  if (isRefusal(ignored)) return ignored;
  const [ignoredMs, ignoredChange] = ignored ?? [null, null];
  return { type: 'options', retentionMs, chunkBytes, isCompressed, policy, ignoredMs, ignoredChange, labels };
}

export function parsePolicy(words: Words, name: string): Policy | Invalid | null {
  return parseOption(words, name, (word) =>
    word === undefined
      ? refusal("Couldn't parse DUPLICATE_POLICY")
      : (nameIn(POLICIES, word) ?? refusal('Unknown DUPLICATE_POLICY')),
  );
}

export function isRefusal(parsed: unknown): parsed is Invalid {
  return typeof parsed === 'object' && parsed !== null && isInvalid(parsed);
}

/** Null if the option is not given. */
function parseOption<T>(
  words: Words,
  name: string,
  parse: (first?: Uint8Array, second?: Uint8Array) => T,
): T | null {
  const at = indexOfWord(words, name);
  return at < 0 ? null : parse(words[at + 1], words[at + 2]);
}

function checkLabels(words: Words): Invalid | null {
  const bytes = words.reduce((sum, word) => sum + word.length, 0);
  if (bytes > LABEL_BYTES_MAX)
    return invalid(`the labels have ${bytes} bytes, the limit is ${LABEL_BYTES_MAX} (max label bytes)`);
  const isBad = ([name, value]: Label): boolean =>
    name.length === 0 || value.length === 0 || NOT_IN_LABEL_VALUES.some((sign) => value.includes(sign));
  return labelsIn(words).some(isBad) ? refusal("Couldn't parse LABELS") : null;
}

function parseRetention(word?: Uint8Array): number | Invalid {
  const ms = parseInteger(word) ?? -1;
  return ms < 0 ? refusal("Couldn't parse RETENTION") : ms;
}

function parseChunkBytes(word?: Uint8Array): number | Invalid {
  if (word === undefined || parseInteger(word) === null) return refusal("Couldn't parse CHUNK_SIZE");
  const bytes = integerIn(word, CHUNK_BYTES_MIN, CHUNK_BYTES_MAX);
  if (bytes !== null && bytes % 8 === 0) return bytes;
  return refusal(
    `CHUNK_SIZE value must be a multiple of 8 in the range [${CHUNK_BYTES_MIN} .. ${CHUNK_BYTES_MAX}]`,
  );
}

/** Old clients leave out the word ENCODING. */
function parseEncoding(words: Words, verb: string): boolean | Invalid | null {
  const named = parseOption(words, 'ENCODING', (word) => {
    if (word === undefined) return wrongCount(verb);
    return nameIn(['compressed', 'uncompressed'], word) ?? refusal('unknown ENCODING parameter');
  });
  if (named !== null) return isRefusal(named) ? named : named === 'compressed';
  return indexOfWord(words, 'UNCOMPRESSED') >= 0 && indexOfWord(words, 'COMPRESSED') < 0 ? false : null;
}

function parseIgnored(time?: Uint8Array, value?: Uint8Array): [ms: number, change: number] | Invalid {
  const [ms, change] = [parseInteger(time), value === undefined ? null : parseDouble(value)];
  if (ms === null || change === null) return refusal("Couldn't parse IGNORE");
  return ms < 0 || change < 0 ? refusal('IGNORE arguments cannot be negative') : [ms, change];
}
