/** The model of a user's permissions, written from docs/security.md, not from the code. */
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Point } from '../../src/kv/request.ts';
import type { SimRandom } from '../env/random.ts';
import { matchesGlob } from './glob.ts';

const PATTERNS = ['*', '*', 't*', 'ta*', 'n?', '*1', '[jn]*', 't'];
const READS = /^(GET|GETRANGE|MGET|JGET|STRLEN|TYPE|EXISTS|TOUCH|OBJECT|MEMORY|WATCH)$/;
/** ACL rules to apply after `+@all`, each with a pattern for the commands that it forbids. */
const BANS: readonly (readonly [string, RegExp])[] = [
  ['+get', /^$/],
  ['-GET -append -object|encoding -feed', /^(GET|APPEND|OBJECT|FEED)$/],
  ['-@dangerous', /^(KEYS|FLUSHDB|FLUSHALL)$/],
  ['-@string +get +set', /^(J.*|[GS]ET.+|M[GS]ET.*|INCR.*|DECR.*|APPEND|STRLEN)$/],
  ['+del -del -memory -mset +mset', /^(DEL|MEMORY)$/],
];

export class ModelRights {
  /** Arguments for ACL SETUSER that replace all of the user's earlier rules. */
  readonly rules: readonly string[];
  /** The key and bucket patterns that limit this user's scans. */
  readonly view: { readonly visible: Uint8Array[]; readonly buckets: Uint8Array[] };
  readonly #readable: readonly string[];
  readonly #writable: readonly string[];
  readonly #buckets: readonly string[];
  readonly #banned: RegExp;

  constructor(random: SimRandom) {
    const some = (most: number): string[] =>
      Array.from({ length: random.between(0, most) }, () => random.pick(PATTERNS));
    const [both, read, written] = [some(3), some(1), some(1)];
    const [ban, banned] = random.pick(BANS);
    const buckets = random.pick([null, null, ['default'], ['def*', 'db?'], ['db1']]);
    this.#readable = [...both, ...read];
    this.#writable = [...both, ...written];
    this.#buckets = buckets ?? ['*'];
    this.#banned = banned;
    this.view = { visible: this.#readable.map(utf8), buckets: this.#buckets.map(utf8) };
    this.rules = [
      ...`resetkeys allbuckets allcommands ${ban}`.split(' '),
      ...both.map((pattern) => `${random.pick(['', '%RW'])}~${pattern}`),
      ...read.map((pattern) => `%R~${pattern}`),
      ...written.map((pattern) => `%W~${pattern}`),
      ...(buckets ?? []).map((pattern) => `bucket:${pattern}`),
    ];
  }

  /** @param bucket `*` means all buckets. */
  mayRun(verb: string, bucket: string): boolean {
    if (verb.startsWith('FLUSH') && !this.#writable.includes('*')) return false;
    return !this.#banned.test(verb) && matchesAny(this.#buckets, bucket);
  }

  mayRead(key: string): boolean {
    return matchesAny(this.#readable, key);
  }

  mayDo([verb, ...args]: readonly string[], point: Point): boolean {
    const keys = ('keys' in point ? point.keys : [point.key, ...('to' in point ? [point.to] : [])]).map(
      fromUtf8,
    );
    const isBlind = /^(SET|SETX|MSET)$/.test(verb) && !args.some((word) => /^(NX|XX|IFEQ|GET)$/.test(word));
    const written = isReadVerb(verb) ? [] : keys.slice(verb === 'COPY' ? 1 : 0);
    return (
      this.mayRun(verb, point.bucket) &&
      (isBlind || keys.every((key) => this.mayRead(key))) &&
      written.every((key) => matchesAny(this.#writable, key))
    );
  }
}

export function isReadVerb(verb: string): boolean {
  return READS.test(verb);
}

function matchesAny(patterns: readonly string[], name: string): boolean {
  return patterns.some((pattern) => matchesGlob(pattern, name));
}
