/**
 * What a `JSON.*` command counts towards its own limits, and towards those of a transaction or script. Neither may depend on whether
 * this replica has the document parsed.
 *
 * A request counts its whole document, unless its paths are singular (RFC 9535): each names one place. A transaction's draft keeps
 * a changed document parsed, so such a request counts only a share of a document that its entry has already written.
 */

import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { isDocument } from '../../kv/records/stored_value.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { CHARACTERS_PER_COST } from './json_scan.ts';
import { StepCounter } from './json_tree.ts';
import { RULES, type Rules } from './rules.ts';
import { PARSED_BYTES_MAX } from './split_json.ts';

export interface MaybeSingular {
  readonly hasSingularPaths?: boolean;
}

export const SINGULAR_FIELD = { hasSingularPaths: field.optional(field.flag) };
// These two decide whether an entry aborts, so they must never change.
const VALUE_SHARE = 1 / 16;
const LOOKUP_SHARE = 1 / 64;
/** A descent, wildcard, filter, slice or union. */
const WIDE = /\.\.|[*?,]|\[[^[\]:]*:/;
const QUOTED_NAME = /"[^"\\]*"|'[^'\\]*'/g;

type Run<Request> = (keys: LiveKeys, request: Request, counter: StepCounter, rules: Rules) => Work<Result>;

/** Whether each of the paths names one place. */
export function areSingular(paths: readonly string[]): boolean {
  return !paths.some((path) => WIDE.test(path.replace(QUOTED_NAME, '')));
}

/** The execution of a read of one document. Its own lookup counts in full, which bounds the time of a batch of reads. */
export function readsDocument<Request extends OfKey & MaybeSingular>(run: Run<Request>, rules = RULES) {
  return { wholeValueBytes, run: (keys: LiveKeys, read: Request) => withStepCounter(keys, read, run, rules) };
}

/** The execution of a write of one document. With singular paths it counts a share of its lookups, since `wholeValueBytes` bounds them. */
export function writesDocument<Request extends OfKey & MaybeSingular>(run: Run<Request>, rules = RULES) {
  return {
    wholeValueBytes,
    *run(keys: LiveKeys, write: Request): Work<Result> {
      const before = keys.touchedBytes;
      const result = yield* withStepCounter(keys, write, run, rules);
      if (write.hasSingularPaths === true) keepShare(keys, before);
      return result;
    },
  };
}

/** Runs a command, and again with an exact count if its estimate has passed a limit. A refused command has written nothing. */
export function* withStepCounter<Request>(
  keys: LiveKeys,
  request: Request,
  run: Run<Request>,
  rules = RULES,
): Work<Result> {
  const before = keys.touchedBytes;
  const counter = new StepCounter();
  counter.mayEstimate = true;
  try {
    const result = yield* run(keys, request, counter, rules);
    keys.unreportedCost += counter.take();
    keys.sparedBytes = Math.max(0, counter.parsedBytes - CHARACTERS_PER_COST * counter.cost);
    return result;
  } catch (error) {
    if (!counter.isInDoubt) throw error;
  }
  keys.touchedBytes = before;
  return yield* run(keys, request, new StepCounter(), rules);
}

function wholeValueBytes(keys: LiveKeys, { bucket, key, hasSingularPaths }: OfKey & MaybeSingular): number {
  const before = keys.touchedBytes;
  const found = keys.find(bucket, key);
  if (found === null) return 0;
  const isParsed = found.revision === keys.revision && isDocument(found) && found.length <= PARSED_BYTES_MAX;
  if (hasSingularPaths !== true || !isParsed) return found.length;
  keepShare(keys, before);
  return Math.ceil(VALUE_SHARE * found.length);
}

function keepShare(keys: LiveKeys, before: number): void {
  keys.touchedBytes = before + Math.ceil(LOOKUP_SHARE * (keys.touchedBytes - before));
}
