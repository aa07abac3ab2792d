/**
 * This node's copy of the libraries of functions. They are stored as one value in the first group, and changed by compare-and-set.
 * A node confirms its copy with the leader before it looks up a function, so a call never runs a library that was replaced before.
 */
import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { FUNCTIONS_KEY } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { scriptOfLibrary } from '../../../script/library_source.ts';
import { bytesOf as bytesOfText } from '../../../script/values.ts';
import type { Requester } from '../../cluster/routing/router_job.ts';
import type { Routing } from '../../cluster/shards/shard_calls.ts';
import { SystemValue } from '../../cluster/system_value.ts';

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
  /** As its library has registered it. */
  readonly name: Uint8Array;
  readonly source: Uint8Array;
  readonly mayWrite: boolean;
}

export class Functions {
  libraries: readonly Library[] = [];
  readonly #stored: SystemValue;
  #byName = new Map<string, Callable>();
  #byLowerCaseName = new Map<string, Callable>();

  constructor(router: Routing) {
    this.#stored = new SystemValue({
      router,
      key: FUNCTIONS_KEY,
      plural: 'libraries',
      limitName: 'max library bytes',
      adopt: (value) => this.#adopt(JSON.parse(fromUtf8(value))),
    });
  }

  /** Redis ignores the letter case. Here two names may differ only in that, so an exact match wins. */
  find(name: string): Callable | undefined {
    return this.#byName.get(name) ?? this.#byLowerCaseName.get(name.toLowerCase());
  }

  /** After the result `ok`, the copy holds every change that was acknowledged before this call. */
  confirm(done: (result: Result) => void, requester: Requester | null = null): void {
    this.#stored.confirm(done, requester);
  }

  /** @param edit Returns the new libraries, or an error message. It runs again after a conflict with another change. */
  change(
    edit: (libraries: readonly Library[]) => readonly Library[] | string,
    done: (result: Result) => void,
  ): void {
    const edited = (): Uint8Array | string => {
      const libraries = edit(this.libraries);
      return typeof libraries === 'string' ? libraries : utf8(JSON.stringify(libraries));
    };
    // An error writes nothing, so no conflict would show that the copy is old.
    this.confirm((result) => (result.type === 'error' ? done(result) : this.#stored.change(edited, done)));
  }

  #adopt(libraries: readonly Library[]): void {
    this.libraries = libraries;
    this.#byName = new Map(
      libraries.flatMap(({ code, functions }) => {
        const source = bytesOfText(scriptOfLibrary(code));
        return functions.map(({ name, flags }) => [
          name,
          { name: bytesOfText(name), source, mayWrite: !flags.includes('no-writes') },
        ]);
      }),
    );
    this.#byLowerCaseName = new Map([...this.#byName].map(([name, found]) => [name.toLowerCase(), found]));
  }
}
