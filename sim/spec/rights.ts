/** The model of a user's permissions, written from docs/security.md, not from the code. */
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Guard, Read, Write } from '../../src/kv/request.ts';
import type { SimRandom } from '../env/random.ts';
import { matchesGlob } from './glob.ts';
import { isRead } from './meaning.ts';

const PATTERNS = ['*', '*', 't*', 'ta*', 'n?', '*1', '[jn]*', 't'];

/** Draws arguments for ACL SETUSER that replace a user's key and bucket rules. @param buckets The choices of patterns. */
export function drawKeyRules(random: SimRandom, buckets: readonly (readonly string[])[]): string[] {
  const some = (most: number, ...prefixes: string[]): string[] =>
    Array.from(
      { length: random.between(0, most) },
      () => `${random.pick(prefixes)}~${random.pick(PATTERNS)}`,
    );
  const keys = [...some(3, '', '%RW'), ...some(1, '%R'), ...some(1, '%W')];
  return ['resetkeys', 'allbuckets', ...keys, ...random.pick(buckets).map((pattern) => `bucket:${pattern}`)];
}

/** The rights to keys and buckets. The caller models the rights to commands. */
export class ModelRights {
  /** The key and bucket patterns that limit this user's scans. */
  readonly view: { readonly visible: Uint8Array[]; readonly buckets: Uint8Array[] };
  readonly #readable: readonly string[];
  readonly #writable: readonly string[];
  readonly #buckets: readonly string[];

  /** @param rules From `drawKeyRules`. Other words are ignored. */
  constructor(rules: readonly string[]) {
    const patterns = (prefix: RegExp): string[] =>
      rules.filter((rule) => prefix.test(rule)).map((rule) => rule.replace(prefix, ''));
    const buckets = patterns(/^bucket:/);
    this.#readable = patterns(/^(%RW?)?~/);
    this.#writable = patterns(/^(%R?W)?~/);
    this.#buckets = buckets.length > 0 ? buckets : ['*'];
    this.view = { visible: this.#readable.map(utf8), buckets: this.#buckets.map(utf8) };
  }

  /** @param bucket `*` means all buckets. */
  mayUse(bucket: string): boolean {
    return matchesAny(this.#buckets, bucket);
  }

  mayRead({ bucket, key }: Pick<Guard, 'bucket' | 'key'>): boolean {
    return this.mayUse(bucket) && matchesAny(this.#readable, fromUtf8(key));
  }

  may(request: Read | Write): boolean {
    if (request.type === 'transaction') {
      const steps = [...request.success, ...request.failure];
      return request.guards.every((guard) => this.mayRead(guard)) && steps.every((step) => this.may(step));
    }
    const isDrop = request.type === 'drop-bucket' || request.type === 'drop-all';
    if (isDrop)
      return this.#writable.includes('*') && this.mayUse('bucket' in request ? request.bucket : '*');
    if (!('bucket' in request)) return true;
    const { bucket } = request;
    const keys = 'keys' in request ? request.keys : 'key' in request ? [request.key] : [];
    const all = request.type === 'rename' || request.type === 'copy' ? [...keys, request.to] : keys;
    const written = isRead(request) ? [] : all.slice(request.type === 'copy' ? 1 : 0);
    return (
      this.mayUse(bucket) &&
      (revealsNothing(request) || keys.every((key) => this.mayRead({ bucket, key }))) &&
      written.every((key) => matchesAny(this.#writable, fromUtf8(key)))
    );
  }
}

/** True for an unconditional write whose reply says nothing about the old value. It needs no right to read. */
function revealsNothing(request: Read | Write): boolean {
  if (request.type === 'set-many') return request.condition === 'always';
  if (request.type === 'set-if') return request.condition.type === 'always' && request.answer !== 'old';
  return request.type === 'set';
}

function matchesAny(patterns: readonly string[], name: string): boolean {
  return patterns.some((pattern) => matchesGlob(pattern, name));
}
