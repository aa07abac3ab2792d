/**
 * This node's copy of the libraries of functions. They are stored as one value in the first group, and changed by compare-and-set.
 * A node confirms its copy with the leader before it looks up a function, so a call never runs a library that was replaced before.
 */
import { fromUtf8, utf8 } from '../../codec/bytes.ts';
import { type Request, SYSTEM_BUCKET } from '../../kv/requests/request.ts';
import { errorResult, type Result } from '../../kv/requests/result.ts';
import { bytesOf, countOf, itemsOf } from '../../kv/shard/division.ts';
import { scriptOfLibrary } from '../../script/library_source.ts';
import { bytesOf as bytesOfText } from '../../script/values.ts';
import type { Router } from '../routing/router.ts';
import type { Requester } from '../routing/router_job.ts';

/** Its texts have one character for each byte. */
export interface Library {
  readonly name: string;
  readonly code: string;
  readonly functions: readonly {
    readonly name: string;
    readonly description: string | null;
    readonly flags: readonly string[];
  }[];
}

interface Callable {
  readonly source: Uint8Array;
  readonly mayWrite: boolean;
}

const LIBRARIES_BYTES_MAX = 4 * 1024 * 1024;
const ATTEMPTS_MAX = 100;
const PLACE = { bucket: SYSTEM_BUCKET, key: utf8('functions') };
const OK: Result = { type: 'ok' };

export class Functions {
  libraries: readonly Library[] = [];
  readonly #router: Router;
  /** The revision of the stored value, or 0. */
  #revision = 0;
  #byName = new Map<string, Callable>();

  constructor(router: Router) {
    this.#router = router;
  }

  find(name: string): Callable | undefined {
    return this.#byName.get(name);
  }

  /** After the result `ok`, the copy holds every change that was acknowledged before this call. */
  confirm(done: (result: Result) => void, requester: Requester | null = null): void {
    const ask = (read: Request, next: (revision: number, value: Uint8Array | null) => void): void =>
      this.#router.route(
        [read],
        ([result]) => {
          const [revision, value] = result.type === 'list' ? itemsOf(result) : [];
          if (result.type === 'error') done(result);
          else
            next(revision === undefined ? 0 : countOf(revision), value === undefined ? null : bytesOf(value));
        },
        'leader',
        requester,
      );
    const onValue = (revision: number, value: Uint8Array | null): void => {
      if (value !== null) this.#adopt(revision, JSON.parse(fromUtf8(value)));
      done(OK);
    };
    ask({ type: 'revisions', bucket: PLACE.bucket, keys: [PLACE.key] }, (revision) =>
      revision > this.#revision ? ask({ type: 'get-revision', ...PLACE }, onValue) : done(OK),
    );
  }

  /** @param edit Returns the new libraries, or an error message. It runs again after a conflict with another change. */
  change(
    edit: (libraries: readonly Library[]) => readonly Library[] | string,
    done: (result: Result) => void,
    attempt = 1,
  ): void {
    this.confirm((confirmed) => {
      const libraries = confirmed.type === 'error' ? [] : edit(this.libraries);
      const value = utf8(JSON.stringify(libraries));
      if (confirmed.type === 'error') return done(confirmed);
      if (typeof libraries === 'string') return done(errorResult('invalid', libraries));
      if (value.length > LIBRARIES_BYTES_MAX)
        return done(
          errorResult(
            'invalid',
            `the libraries would have ${value.length} bytes, the limit is ${LIBRARIES_BYTES_MAX} (max library bytes)`,
          ),
        );
      const condition = { type: 'revision', revision: this.#revision } as const;
      this.#router.route(
        [{ type: 'set-if', ...PLACE, value, condition, expiry: { type: 'never' }, answer: 'revision' }],
        ([result]) => {
          if (result.type === 'count') this.#adopt(result.count, libraries);
          if (result.type === 'count' || result.type === 'error') done(result.type === 'error' ? result : OK);
          else if (attempt < ATTEMPTS_MAX) this.change(edit, done, attempt + 1);
          else done(errorResult('unavailable', 'others keep changing the libraries: try again'));
        },
      );
    });
  }

  #adopt(revision: number, libraries: readonly Library[]): void {
    if (revision <= this.#revision) return;
    this.#revision = revision;
    this.libraries = libraries;
    this.#byName = new Map(
      libraries.flatMap(({ code, functions }) => {
        const source = bytesOfText(scriptOfLibrary(code));
        return functions.map(({ name, flags }) => [name, { source, mayWrite: !flags.includes('no-writes') }]);
      }),
    );
  }
}
