/** This node's copy of a value that the first group stores for the whole cluster, and that nodes change by compare-and-set. */
import { utf8 } from '../../codec/bytes.ts';
import { type OfKey, SYSTEM_BUCKET } from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import type { Requester } from './routing/router_job.ts';
import type { Routing } from './shards/shard_calls.ts';

export interface SystemValueOptions {
  readonly router: Routing;
  readonly key: string;
  /** What the value holds, and the name of its limit, for error messages. */
  readonly plural: string;
  readonly limitName: string;
  /** Gets each newer value. */
  readonly adopt: (value: Uint8Array) => void;
}

export const SYSTEM_VALUE_BYTES_MAX = 4 * 1024 * 1024;
const ATTEMPTS_MAX = 100;
const OK: Result = { type: 'ok' };

export class SystemValue {
  /** The revision of the copy, or 0 if the value was never stored. */
  revision = 0;
  readonly place: OfKey;
  readonly #options: SystemValueOptions;

  constructor(options: SystemValueOptions) {
    this.place = { bucket: SYSTEM_BUCKET, key: utf8(options.key) };
    this.#options = options;
  }

  /** After the result `ok`, the copy holds every change that was acknowledged before this call. */
  confirm(done: (result: Result) => void, requester: Requester | null = null): void {
    const { router } = this.#options;
    const end = ([result]: readonly Result[]): void => {
      this.take(result);
      done(result.type === 'error' ? result : OK);
    };
    router.route(
      [{ type: 'revisions', bucket: this.place.bucket, keys: [this.place.key] }],
      ([result]) => {
        if (revisionIn(result) > this.revision)
          router.route([{ type: 'get-revision', ...this.place }], end, 'leader', requester);
        else end([result]);
      },
      'leader',
      requester,
    );
  }

  /** @param edit Makes the new value from the copy, or returns an error message. It runs again after a conflict with another change. */
  change(edit: () => Uint8Array | string, done: (result: Result) => void, attempt = 1): void {
    const { router, plural, limitName } = this.#options;
    const value = edit();
    if (typeof value === 'string' || value.length > SYSTEM_VALUE_BYTES_MAX) {
      const tooLong = `the ${plural} would have ${value.length} bytes, the limit is ${SYSTEM_VALUE_BYTES_MAX} (${limitName})`;
      done(errorResult('invalid', typeof value === 'string' ? value : tooLong));
      return;
    }
    const condition = { type: 'revision', revision: this.revision } as const;
    router.route(
      [{ type: 'set-if', ...this.place, value, condition, expiry: { type: 'never' }, answer: 'revision' }],
      ([result]) => {
        if (result.type === 'count') {
          this.adopt(result.count, value);
          done(OK);
        } else if (result.type === 'error') done(result);
        else if (attempt >= ATTEMPTS_MAX)
          done(errorResult('unavailable', `others keep changing the ${plural}: try again`));
        else this.confirm((read) => (read.type === 'ok' ? this.change(edit, done, attempt + 1) : done(read)));
      },
    );
  }

  /** Takes the result of a `get-revision` of `place`. */
  take(result: Result): void {
    const stored = result.type === 'list' ? result.items[1] : undefined;
    if (stored?.type === 'value' && stored.value !== null) this.adopt(revisionIn(result), stored.value);
  }

  /** Takes a value that the group has stored at this revision, unless the copy is as new. */
  adopt(revision: number, value: Uint8Array): void {
    if (revision <= this.revision) return;
    this.revision = revision;
    this.#options.adopt(value);
  }
}

/** In the result of `revisions` or `get-revision`. */
export function revisionIn(result: Result): number {
  return result.type === 'list' && result.items[0].type === 'count' ? result.items[0].count : 0;
}
