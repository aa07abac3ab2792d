/**
 * EXPORT: a collection or long string with its expiry, for `envelopedb export`. The exporter of its kind runs inside one read, and a
 * long answer comes from a pinned state. So the records show the key at one instant, however large and busy it is.
 *
 * RESP sends the length of a list first, and counting would read the whole key before the first byte. So the client names the number
 * of parts. They hold the frames of `protocol/export_frames.ts`, and nulls follow. If the last is no null, the client asks for more.
 */

import { size } from '../../base/sizes.ts';
import { concatBytes } from '../../codec/bytes.ts';
import { IN_PIECES } from '../../kv/reads/long_answer.ts';
import { kindOfValue } from '../../kv/records/kind.ts';
import { type LiveKeys, WrongType, wrongTypeResult } from '../../kv/records/live_keys.ts';
import type { StoredValue } from '../../kv/records/stored_value.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { recordCost } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, integerIn, NOT_AN_INTEGER } from '../../protocol/arguments.ts';
import { ask } from '../../protocol/command.ts';
import { type Definition, define, readsKey } from '../../protocol/definition.ts';
import { END_FRAME, EXPORT_PARTS_MAX, encodeFrame } from '../../protocol/export_frames.ts';
import type { Exporting, ExportStep, KindExchange, ReadReply, Words } from '../../protocol/kind_exchange.ts';
import { AnswerList } from '../collection/answer_list.ts';
import { type Installed, OwnReads } from '../rdb/own_reads.ts';
import { BITMAP_EXCHANGE } from '../string/exchange.ts';
import { isLongerThanAValue } from '../string/long_ranges.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    'export-key': OfKey & InPieces & { readonly parts: number };
  }
}

const PART_BYTES = size('export-part-bytes', 64 * 1024, 64);
const CANNOT_READ = 'EXPORT cannot read this value';

export function exportCommand(installed: Installed): Definition {
  const run = (keys: LiveKeys, read: RequestOf<'export-key'>): Work<Result> =>
    exportKey(keys, read, installed());
  return define('export-key', {
    commands: {
      EXPORT: {
        ...readsKey('keyspace', 'keyspace'),
        help: ['key parts', 'A collection or long string at one instant, encoded for envelopedb export'],
        args: [2, 2],
        parse([key, count], context) {
          const parts = integerIn(count, 1, EXPORT_PARTS_MAX);
          if (parts === null) return NOT_AN_INTEGER;
          return checkKeys([key], context) ?? ask({ type: 'export-key', bucket: context.bucket, key, parts });
        },
      },
    },
    is: 'point-read',
    fields: { ...field.ofKey, parts: field.number, ...IN_PIECES },
    answersValues: true,
    run,
    list: run,
  });
}

function* exportKey(
  keys: LiveKeys,
  { bucket, key, parts }: RequestOf<'export-key'>,
  { kinds, commands }: ReturnType<Installed>,
): Work<Result> {
  const exporting = exporterOf(keys, bucket, key, kinds);
  const answer = AnswerList.whole(keys, parts);
  // The exporter's own reads must answer whole.
  keys.listing = null;
  const reads = new OwnReads(keys, { bucket, commands, cannotRead: CANNOT_READ });
  let rest: Uint8Array = new Uint8Array(0);
  function* append(frame: Uint8Array): Work<void> {
    rest = concatBytes([rest, frame]);
    for (; rest.length > PART_BYTES.value && answer.count < parts; rest = rest.subarray(PART_BYTES.value)) {
      answer.add(rest.subarray(0, PART_BYTES.value));
      yield recordCost(0, PART_BYTES.value);
    }
  }
  if (exporting !== null)
    yield* runExporter(exporting, reads, function* (step) {
      yield* append(encodeFrame(key, step));
      return answer.count < parts ? 'more' : 'end';
    });
  yield* append(END_FRAME);
  if (answer.count < parts) answer.add(rest);
  while (answer.count < parts) {
    answer.add(null);
    if (answer.isPieceFull || answer.count % 1024 === 0) yield 10;
  }
  return answer.result();
}

/** Answers the exporter's commands, and passes on its records and warnings. @throws Refused */
export function* runExporter(
  exporting: Exporting,
  reads: OwnReads,
  take: (step: Exclude<ExportStep, { ask: unknown } | { send: unknown }>) => Work<'more' | 'end'>,
): Work<void> {
  for (let next = exporting.next([]); next.done !== true;) {
    const step = next.value;
    const replies: ReadReply[] = [];
    if ('ask' in step) for (const words of step.ask) replies.push(yield* reads.ask(words));
    else if ('send' in step) for (const words of step.send) replies.push(yield* send(reads, words));
    else if ((yield* take(step)) === 'end') return;
    yield 4 * recordCost(0, 0) * ('records' in step ? step.records.length : replies.length);
    next = reads.resume(exporting, replies);
  }
}

/** Null for a string that GET can read. */
export function exchangeOf(found: StoredValue, kinds: ReturnType<Installed>['kinds']): KindExchange | null {
  if (isLongerThanAValue(found)) return BITMAP_EXCHANGE;
  const { name } = kindOfValue(found);
  return name === 'string' ? null : (kinds.find((kind) => kind.value?.name === name)?.exchange ?? null);
}

/** Null for a missing key. @throws WrongType for a string that GET can read */
function exporterOf(
  keys: LiveKeys,
  bucket: string,
  key: Uint8Array,
  kinds: ReturnType<Installed>['kinds'],
): Exporting | null {
  const found = keys.find(bucket, key);
  if (found === null) return null;
  const exchange = exchangeOf(found, kinds);
  if (exchange === null) throw new WrongType();
  return exchange.exportKey(key);
}

/** Returns a refusal as a reply, since an exporter shortens a page that is too long. */
function* send(reads: OwnReads, words: Words): Work<ReadReply> {
  try {
    return yield* reads.ask(words);
  } catch (error) {
    const result = wrongTypeResult(error);
    if (result.type !== 'error' || result.code !== 'invalid') throw error;
    return { type: 'error', text: result.message };
  }
}
