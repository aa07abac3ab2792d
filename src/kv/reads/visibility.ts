/** The keys that a user may see. A read of many keys skips the others as if they were not there. */
import { commonPrefixLength } from '../../codec/bytes.ts';
import { Glob } from './glob.ts';

export class Visibility {
  /** Null if all keys are visible. */
  readonly #globs: readonly Glob[] | null;

  constructor(patterns: readonly Uint8Array[] | undefined) {
    this.#globs = patterns?.map((pattern) => new Glob(pattern)) ?? null;
  }

  get isAll(): boolean {
    return this.#globs === null;
  }

  shows(key: Uint8Array): boolean {
    return this.#globs?.some((glob) => glob.matches(key)) ?? true;
  }

  /** Narrows a scan: returns the common prefix of all visible patterns if it extends `prefix`, and otherwise `prefix`. */
  narrow(prefix: Uint8Array): Uint8Array {
    let common = this.#globs?.[0]?.prefix ?? prefix;
    for (const glob of this.#globs ?? [])
      common = common.subarray(0, commonPrefixLength(common, glob.prefix));
    return commonPrefixLength(common, prefix) === prefix.length ? common : prefix;
  }
}
