/**
 * What a `JSON.*` command counts towards its own limits, and towards those of a transaction or script. Neither may depend on whether
 * this replica has the document parsed.
 *
 * A request counts its whole document, unless it is **narrow**. A transaction's draft keeps a changed document parsed, so a narrow
 * request counts only a share of a document that its entry has already written.
 */

import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { isDocument } from '../../kv/records/stored_value.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { CHARACTERS_PER_COST } from './json_scan.ts';
import { Effort } from './json_tree.ts';
import { RULES, type Rules } from './rules.ts';
import { PARSED_BYTES_MAX } from './split_json.ts';

export interface MaybeNarrow {
  /** Each of its paths names one place. */
  readonly isNarrow?: boolean;
}

export const NARROW_FIELD = { isNarrow: field.optional(field.flag) };
// These two decide whether an entry aborts, so they must never change.
const VALUE_SHARE = 1 / 16;
const LOOKUP_SHARE = 1 / 64;
/** A descent, wildcard, filter, slice or union. */
const WIDE = /\.\.|[*?,]|\[[^[\]:]*:/;
const QUOTED_NAME = /"[^"\\]*"|'[^'\\]*'/g;

type Run<Request> = (keys: LiveKeys, request: Request, effort: Effort, rules: Rules) => Work<Result>;

/** Whether a request with these paths may be marked as narrow. */
export function areNarrow(paths: readonly string[]): boolean {
  return !paths.some((path) => WIDE.test(path.replace(QUOTED_NAME, '')));
}

/** The execution of a read of one document. Its own lookup counts in full, which bounds the time of a batch of reads. */
export function readsDocument<Request extends OfKey & MaybeNarrow>(run: Run<Request>, rules = RULES) {
  return { wholeValueBytes, run: (keys: LiveKeys, read: Request) => withEffort(keys, read, run, rules) };
}

/** The execution of a write of one document. A narrow one counts a share of its lookups, since `wholeValueBytes` bounds them. */
export function writesDocument<Request extends OfKey & MaybeNarrow>(run: Run<Request>, rules = RULES) {
  return {
    wholeValueBytes,
    *run(keys: LiveKeys, write: Request): Work<Result> {
      const before = keys.touchedBytes;
      const result = yield* withEffort(keys, write, run, rules);
      if (write.isNarrow === true) keepShare(keys, before);
      return result;
    },
  };
}

/** Runs a command, and again with an exact count if its estimate has passed a limit. A refused command has written nothing. */
export function* withEffort<Request>(
  keys: LiveKeys,
  request: Request,
  run: Run<Request>,
  rules = RULES,
): Work<Result> {
  const before = keys.touchedBytes;
  const effort = new Effort();
  effort.mayEstimate = true;
  try {
    const result = yield* run(keys, request, effort, rules);
    keys.unreportedCost += effort.take();
    keys.sparedBytes = Math.max(0, effort.parsedBytes - CHARACTERS_PER_COST * effort.cost);
    return result;
  } catch (error) {
    if (!effort.isInDoubt) throw error;
  }
  keys.touchedBytes = before;
  return yield* run(keys, request, new Effort(), rules);
}

function wholeValueBytes(keys: LiveKeys, { bucket, key, isNarrow }: OfKey & MaybeNarrow): number {
  const before = keys.touchedBytes;
  const found = keys.find(bucket, key);
  if (found === null) return 0;
  const isParsed = found.revision === keys.revision && isDocument(found) && found.length <= PARSED_BYTES_MAX;
  if (isNarrow !== true || !isParsed) return found.length;
  keepShare(keys, before);
  return Math.ceil(VALUE_SHARE * found.length);
}

function keepShare(keys: LiveKeys, before: number): void {
  keys.touchedBytes = before + Math.ceil(LOOKUP_SHARE * (keys.touchedBytes - before));
}
