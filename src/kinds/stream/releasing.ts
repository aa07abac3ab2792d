/** XNACK, which takes pending entries from their consumers, so that any consumer can claim them at once. */

import type { LiveKeys } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import {
  type Invalid,
  invalid,
  isInvalid,
  isWord,
  NOT_AN_INTEGER,
  printable,
} from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast } from '../../protocol/definition.ts';
import { countResult } from '../collection/answer_list.ts';
import { parseIndex } from '../collection/member_arguments.ts';
import { BLIND_WRITE, checkGroup, OF_GROUP, type OfGroup, WRITES } from './command_parts.ts';
import { Group, NOBODY } from './group.ts';
import { type Id, idField, parseIds } from './stream_id.ts';

/** `silent` takes back the last delivery, `fail` keeps the count, and `fatal` sets the highest. */
const MODES = ['silent', 'fail', 'fatal'] as const;

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    'stream-release': OfGroup & Options & { readonly mode: (typeof MODES)[number] };
  }
}

interface Options {
  readonly ids: readonly Id[];
  /** RETRYCOUNT, which overrides the mode. */
  readonly deliveries: number | null;
  /** FORCE: an entry that is not pending becomes so. */
  readonly isForced: boolean;
}

export const RELEASING = define('stream-release', {
  commands: {
    XNACK: {
      ...fast(WRITES),
      help: [
        'key group SILENT|FAIL|FATAL IDS n id... [RETRYCOUNT count] [FORCE]',
        'Takes pending entries from their consumers',
      ],
      args: [6, ANY],
      parse,
    },
  },
  ...BLIND_WRITE,
  fields: {
    ...OF_GROUP,
    mode: field.oneOf(...MODES),
    ids: field.list(idField),
    deliveries: field.numberOrNull,
    isForced: field.flag,
  },
  run: release,
});

function parse([key, group, word, ...words]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const mode = MODES.find((name) => isWord(word, name.toUpperCase()));
  if (mode === undefined) return invalid('mode must be SILENT, FAIL, or FATAL');
  const options = parseOptions(words);
  if (isInvalid(options)) return options;
  return (
    checkGroup(key, group, context) ??
    ask({ type: 'stream-release', bucket: context.bucket, key, group, mode, ...options })
  );
}

function parseOptions(words: readonly Uint8Array[]): Options | Invalid {
  let listed: readonly Uint8Array[] | undefined;
  let deliveries: number | null = null;
  let isForced = false;
  for (let at = 0; at < words.length; at++) {
    const hasValue = at + 1 < words.length;
    if (isWord(words[at], 'FORCE')) isForced = true;
    else if (hasValue && isWord(words[at], 'IDS')) {
      const count = parseIndex(words[++at]) ?? 0;
      if (count < 1) return invalid('numids must be a positive integer');
      if (at + count >= words.length) return invalid("number of IDs doesn't match numids");
      listed = words.slice(at + 1, at + 1 + count);
      at += count;
    } else if (hasValue && isWord(words[at], 'RETRYCOUNT')) {
      deliveries = parseIndex(words[++at]);
      if (deliveries === null) return NOT_AN_INTEGER;
      if (deliveries < 0) return invalid('Invalid RETRYCOUNT value, must be >= 0');
    } else return invalid(`Unrecognized XNACK option '${printable(words[at])}'`);
  }
  const ids = listed === undefined ? invalid('syntax error, expected IDS keyword') : parseIds(listed);
  return isInvalid(ids) ? ids : { ids, deliveries, isForced };
}

function* release(keys: LiveKeys, write: RequestOf<'stream-release'>): Work<Result> {
  const group = Group.require(keys, write);
  let count = 0;
  for (const id of write.ids) {
    const before = group.findPending(id);
    if (before !== null || (write.isForced && group.stream.entries.has(id))) {
      const deliveries = write.deliveries ?? deliveriesAfter(write.mode, before?.deliveries ?? 0);
      group.setPending({ id, owner: NOBODY, deliveredAtMs: 0, deliveries }, before);
      count++;
    }
    yield group.takeCost();
  }
  yield* group.save();
  return countResult(count);
}

function deliveriesAfter(mode: (typeof MODES)[number], before: number): number {
  if (mode === 'fatal') return Number.MAX_SAFE_INTEGER;
  return mode === 'silent' ? Math.max(0, before - 1) : before;
}
