/** Commands that Redis lacks, with which the tools carry a series over: TS.LOAD, TS.GETLINKS and TS.SETLINKS. */

import { CorruptionError } from '../../base/errors.ts';
import { type LiveKeys, Refused } from '../../kv/records/live_keys.ts';
import { OK } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, isWord, syntaxError } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, oneKey } from '../../protocol/definition.ts';
import { listResult, valueResult } from '../collection/answer_list.ts';
import { parseRules, RULE_WORDS, wordsOfRules } from './links.ts';
import { READ, READS } from './reads.ts';
import { RULES_MAX } from './rules/commands.ts';
import { reopen } from './rules/compaction.ts';
import { type NamesEnds, namingEnds, saveLinks } from './rules/links.ts';
import { countOfChunk, decodeChunk } from './series/chunk.ts';
import type { Rule } from './series/properties.ts';
import type { Samples } from './series/samples.ts';
import { Series, type TimedWrite } from './series/series.ts';
import { refusal, type Words } from './series/words.ts';
import { knowsPresentIn, TIMED } from './timed_write.ts';
import { TIMED_WRITE, WRITE, WRITES } from './writes.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'series-load': OfKey & TimedWrite & { readonly chunk: Uint8Array };
    'series-set-links': NamesEnds & { readonly source: Uint8Array | null; readonly rules: Words };
  }
  interface PointReads {
    'series-get-links': OfKey;
  }
}

export const LOADED_SAMPLES_MAX = 16 * 1024;
const BAD_RULES = refusal('invalid rules');

export const SERIES_TRANSFER = [
  define('series-load', {
    commands: {
      'TS.LOAD': {
        ...WRITES,
        help: ['key chunk', 'Appends compressed samples without applying rules, for an import'],
        args: [2, 2],
        parse: ([key, chunk], context) =>
          checkKeys([key], context) ??
          ask({
            type: 'series-load',
            bucket: context.bucket,
            key,
            chunk,
            knowsPresent: knowsPresentIn(context),
          }),
      },
    },
    ...TIMED_WRITE,
    label: 'ts.load',
    fields: { ...field.ofKey, chunk: field.bytes, ...TIMED },
    run: load,
  }),
  define('series-get-links', {
    commands: {
      'TS.GETLINKS': {
        ...READS,
        help: ['key', "A series' source, and its rules with their open buckets, for an export"],
        args: [1, 1],
        parse: oneKey((key, bucket) => ({ type: 'series-get-links', bucket, key })),
      },
    },
    ...READ,
    label: 'ts.getlinks',
    fields: field.ofKey,
    answersValues: true,
    run(keys, read) {
      const { source, rules } = Series.existing(keys, read);
      return listResult([source, ...wordsOfRules(rules)].map(valueResult));
    },
  }),
  define('series-set-links', {
    commands: {
      'TS.SETLINKS': {
        ...WRITES,
        help: [
          'key [SOURCE key] [RULES target aggregator ms alignment open...]',
          "Sets one end of a series' rules, for an import",
        ],
        args: [1, ANY],
        parse: parseSetLinks,
      },
    },
    ...WRITE,
    label: 'ts.setlinks',
    fields: {
      ...field.ofKey,
      source: field.bytesOrNull,
      rules: field.list(field.bytes),
      isDivided: field.flag,
    },
    ...namingEnds<RequestOf<'series-set-links'>>(({ source, rules }) =>
      rules.filter((_word, at) => at % RULE_WORDS === 0).concat(source ?? []),
    ),
    run: setLinks,
  }),
];

/** It skips the samples that are not later than the last one, so a second run does no harm. */
function* load(keys: LiveKeys, write: RequestOf<'series-load'>): Work<Result> {
  const series = Series.existing(keys, write);
  const samples = samplesOfClient(write.chunk);
  if (samples === null) throw new Refused('TSDB: invalid chunk');
  yield* series.prepare(write);
  series.load(samples);
  yield series.takeCost();
  yield* series.save();
  return OK;
}

function samplesOfClient(chunk: Uint8Array): Samples | null {
  try {
    const count = countOfChunk(chunk);
    if (count === 0 || count > LOADED_SAMPLES_MAX) return null;
    const samples = decodeChunk(chunk);
    const isInOrder = (ms: number, at: number): boolean =>
      Number.isSafeInteger(ms) && ms > (samples.times[at - 1] ?? -1);
    return samples.times.every(isInOrder) ? samples : null;
  } catch (error) {
    if (error instanceof CorruptionError) return null;
    throw error;
  }
}

function parseSetLinks([key, ...words]: Words, context: CommandContext, verb: string): ClientCommand {
  const source = words.length >= 2 && isWord(words[0], 'SOURCE') ? words[1] : null;
  const [keyword, ...rules] = words.slice(source === null ? 0 : 2);
  if (keyword !== undefined && !isWord(keyword, 'RULES')) return syntaxError(verb, keyword);
  if (rules.length > RULE_WORDS * RULES_MAX)
    return refusal(`a series has at most ${RULES_MAX} rules (max series rules)`);
  const targets = parseRules(rules)?.map(({ target }) => target);
  if (targets === undefined) return BAD_RULES;
  return (
    checkKeys([key, source ?? key, ...targets], context) ??
    ask({ type: 'series-set-links', bucket: context.bucket, key, source, rules, isDivided: false })
  );
}

function* setLinks(keys: LiveKeys, write: RequestOf<'series-set-links'>): Work<Result> {
  const series = Series.existing(keys, write);
  const rules: Rule[] = [];
  for (const [at, rule] of (parseRules(write.rules) ?? []).entries())
    rules.push(isWord(write.rules[RULE_WORDS * (at + 1) - 1], '*') ? yield* reopen(series, rule) : rule);
  series.rules = rules;
  series.source = write.source;
  yield* saveLinks(keys, write, series);
  return OK;
}
