/**
 * Passwords as they are stored: `scrypt:salt:hash`, over the SHA-256 of the password. That digest is what Redis stores, so its `#digest`
 * rules work here too. A password that has matched once is recognised without scrypt: pools open many connections.
 */

import type { Outcome } from '../base/errors.ts';
import { size } from '../base/sizes.ts';
import { fromUtf8 } from '../codec/bytes.ts';
import type { Secrets } from '../io/secrets.ts';
import { printable } from '../protocol/arguments.ts';
import type { Commands } from '../protocol/command.ts';
import { BLANKS_ADVICE, hasOtherBlank, quotedWord } from '../protocol/quoted_word.ts';
import { ruleProblem } from './user.ts';

const SALT_BYTES = 16;
const REMEMBERED_MAX = size('remembered-passwords', 10_000, 1);
const RULES_MAX = 1024;
/** Matches the start of an access rule. Any other word may be a password that lacks its `>`. */
const RULE_LIKE = /^([-+@~%&(]|all|bucket|no(comm|pass)|reset)/i;
/** A password that runs on into further rules. Taking it whole would leave the user without them, and with another password. */
const RULE_AFTER_BLANK =
  /[^\S ](on$|off$|[-+]@|[~&]\*|[~&][\w:]+\*|%[RW]+~|all(keys|channels|commands|buckets)|bucket:)/i;

export class Passwords {
  readonly #secrets: Secrets;
  /** Passwords that have matched before, by stored hash. The value is the password's digest, signed with the hash as key. */
  readonly #matched = new Map<string, string>();

  constructor(secrets: Secrets) {
    this.#secrets = secrets;
  }

  /** Calls `done` with the hash that the password matches, or null. It may do so before returning. */
  match(password: Uint8Array, hashes: readonly string[], done: (hash: string | null) => void): void {
    this.#match(this.#secrets.sha256(password), hashes, done);
  }

  /**
   * Validates the words of `ACL SETUSER`, and replaces passwords by hashes. An error quotes the invalid word, or gives only
   * its position if it may be a password.
   * @param hashes The user's current hashes.
   */
  toRules(
    words: readonly Uint8Array[],
    hashes: readonly string[],
    commands: Commands,
    done: (rules: Outcome<string[]>) => void,
  ): void {
    const rules: string[] = [];
    const refuse = (why: string): void => {
      const word = words[rules.length];
      const text = fromUtf8(word);
      const quoted = /[<>#!]/.test(text) || hasOtherBlank(word) ? quotedWord(word) : `'${printable(word)}'`;
      const which = RULE_LIKE.test(text) ? quoted : rules.length + 1;
      done({ ok: false, error: new Error(`Error in ACL SETUSER modifier ${which}: ${why}`) });
    };
    const take = (rule: string): void => {
      const problem =
        rules.length < RULES_MAX ? ruleProblem(rule, commands) : `at most ${RULES_MAX} rules are taken`;
      if (problem !== null) refuse(problem);
      else {
        rules.push(rule);
        next();
      }
    };
    const next = (): void => {
      const word = words[rules.length];
      const digest = word === undefined ? null : this.#digestIn(word);
      if (word === undefined) done({ ok: true, value: rules });
      else if (digest === null ? hasOtherBlank(word) : RULE_AFTER_BLANK.test(fromUtf8(word)))
        refuse(BLANKS_ADVICE);
      else if (digest === null) take(fromUtf8(word));
      else {
        const isAdded = /^[>#]/.test(fromUtf8(word));
        const added = rules.filter((rule) => rule[0] === '#').map((rule) => rule.slice(1));
        this.#match(digest, [...hashes, ...added], (hash) => {
          if (hash !== null) take(`${isAdded ? '#' : '!'}${hash}`);
          else if (isAdded)
            this.#hash(digest, this.#secrets.random(SALT_BYTES), (made) =>
              take(`#${this.#remember(made, digest)}`),
            );
          else refuse('the user does not have the password that is to be removed');
        });
      }
    };
    next();
  }

  #digestIn(word: Uint8Array): string | null {
    const text = fromUtf8(word);
    if (/^[<>]/.test(text)) return this.#secrets.sha256(word.subarray(1));
    return /^[#!][0-9a-f]{64}$/i.test(text) ? text.slice(1).toLowerCase() : null;
  }

  #match(digest: string, hashes: readonly string[], done: (hash: string | null) => void): void {
    const secrets = this.#secrets;
    const known = hashes.find((hash) =>
      secrets.isSame(this.#matched.get(hash) ?? '', secrets.sign(hash, digest)),
    );
    const [hash, ...others] = hashes.filter((one) => !this.#matched.has(one));
    if (known !== undefined || hash === undefined) {
      done(known ?? null);
      return;
    }
    this.#hash(digest, hash.split(':')[1], (made) => {
      if (secrets.isSame(made, hash)) done(this.#remember(hash, digest));
      else this.#match(digest, others, done);
    });
  }

  #remember(hash: string, digest: string): string {
    if (this.#matched.size >= REMEMBERED_MAX.value) this.#matched.clear();
    this.#matched.set(hash, this.#secrets.sign(hash, digest));
    return hash;
  }

  #hash(digest: string, salt: string, done: (hash: string) => void): void {
    this.#secrets.stretch(digest, salt, (hash) => done(`scrypt:${salt}:${hash}`));
  }
}
