/** XDELEX and XACKDEL, which remove entries by a policy for their references (`references.ts`), and answer for each id. */

import type { LiveKeys } from '../../kv/records/live_keys.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, type Invalid, invalid, isInvalid, isWord } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { ANY, define, fast } from '../../protocol/definition.ts';
import { countResult, listResult } from '../collection/answer_list.ts';
import { parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { BLIND_WRITE, checkName, WRITES } from './command_parts.ts';
import { Group } from './group.ts';
import { POLICY_USAGE, type Policy, policyField, policyOf, References } from './references.ts';
import { Stream } from './stream.ts';
import { type Id, idField, parseIds } from './stream_id.ts';

declare module '../../kv/requests/request.ts' {
  interface PointWrites {
    /** With a group, it takes only the ids that are pending there, and acknowledges them first. */
    'stream-delete-each': OfKey & Options & { readonly group: Uint8Array | null };
  }
}

interface Options {
  readonly policy: Policy;
  readonly ids: readonly Id[];
}

const MISSING = countResult(-1);
const REMOVED = countResult(1);
const SPARED = countResult(2);

export const DELETING = define('stream-delete-each', {
  commands: {
    XDELEX: {
      ...fast(WRITES),
      help: [`key ${POLICY_USAGE} IDS n id...`, 'Removes entries, with regard to the groups'],
      args: [4, ANY],
      parse: ([key, ...words], context) => parse(key, null, words, context),
    },
    XACKDEL: {
      ...fast(WRITES),
      help: [`key group ${POLICY_USAGE} IDS n id...`, 'Acknowledges pending entries, and removes them'],
      args: [5, ANY],
      parse: ([key, group, ...words], context) => checkName(group) ?? parse(key, group, words, context),
    },
  },
  ...BLIND_WRITE,
  fields: { ...field.ofKey, group: field.bytesOrNull, policy: policyField, ids: field.list(idField) },
  run: deleteEach,
});

function parse(
  key: Uint8Array,
  group: Uint8Array | null,
  words: readonly Uint8Array[],
  context: CommandContext,
): ClientCommand {
  const options = parseOptions(words);
  if (isInvalid(options)) return options;
  return (
    checkKeys([key], context) ??
    ask({ type: 'stream-delete-each', bucket: context.bucket, key, group, ...options })
  );
}

function parseOptions(words: readonly Uint8Array[]): Options | Invalid {
  let policy: Policy | undefined;
  let listed: readonly Uint8Array[] | undefined;
  for (let at = 0; at < words.length; at++) {
    if (policy === undefined && policyOf(words[at]) !== undefined) policy = policyOf(words[at]);
    else if (at + 1 < words.length && isWord(words[at], 'IDS')) {
      const count = parseIndex(words[++at]) ?? 0;
      if (count < 1) return invalid('Number of IDs must be a positive integer');
      if (at + count >= words.length)
        return invalid('The `numids` parameter must match the number of arguments');
      listed = words.slice(at + 1, at + 1 + count);
      at += count;
    } else return SYNTAX_ERROR;
  }
  const ids = listed === undefined ? invalid('IDS option is required') : parseIds(listed);
  return isInvalid(ids) ? ids : { policy: policy ?? 'keep', ids };
}

function* deleteEach(keys: LiveKeys, write: RequestOf<'stream-delete-each'>): Work<Result> {
  const stream = Stream.open(keys, write);
  const group = write.group && Group.find(stream, write.group);
  if (write.group !== null && group === null) return listResult(write.ids.map(() => MISSING));
  const { entries, groups } = stream;
  const [entriesBefore, groupsBefore] = [entries.size, groups.size];
  const references = yield* References.open(stream, write.policy);
  const answers: Result[] = [];
  for (const id of write.ids) {
    const pending = group?.findPending(id);
    if (pending) group?.removePending(pending);
    if (pending === null) answers.push(MISSING);
    else if (!(yield* references.release(id))) answers.push(SPARED);
    // XACKDEL counts a pending id whose entry is gone as removed.
    else answers.push(stream.deleteEntry(id) || group !== null ? REMOVED : MISSING);
    yield entries.takeCost();
  }
  if (entries.size < entriesBefore) stream.noteEvent('xdel');
  if (entries.size < entriesBefore || groups.size < groupsBefore) yield* stream.save();
  return listResult(answers);
}
