/**
 * An explorer sometimes creates a user with random rights and logs in as that user. This file draws those commands, and
 * predicts which later commands the server must deny.
 */
import type { SimRandom } from '../../env/random.ts';
import type { AnyMeaning } from '../../spec/connection_commands.ts';
import { bind, isImmediateAnswer } from '../../spec/meaning.ts';
import { drawKeyRules, ModelRights } from '../../spec/rights.ts';

/** Commands that a user may be denied. No argument is spelled like them, so a word search finds even nested ones. */
const BANNABLE = ['APPEND', 'MGET', 'DEL', 'INCR', 'JGET', 'TTL', 'KEYS', 'SCAN', 'FEED', 'TXN', 'WATCH'];

/** Draws a login as a user named after the explorer's main bucket. An unknown outcome abandons both user and bucket. */
export function drawLogin(random: SimRandom): string[][] {
  const bans = BANNABLE.filter(() => random.chance(100)).map((verb) => `-${verb}`);
  const rules = [
    'on',
    'nopass',
    '+@all',
    ...bans,
    ...drawKeyRules(random, [[], [], ['e*'], ['e?.?', 'db*']]),
  ];
  const asUser = [
    ['ACL', 'SETUSER', '<main>', ...rules],
    ['AUTH', '<main>', 'any'],
  ];
  // Without a new session, later commands use that of the previous user, and must be refused.
  const session = random.chance(500) ? [['SESSION', 'OPEN', 'PX', '20000']] : [];
  return [['AUTH', 'default', 'any'], ...(random.chance(700) ? asUser : []), ...session];
}

export function isLoginCommand([verb]: readonly string[]): boolean {
  return verb === 'AUTH' || verb === 'ACL';
}

export class ModelUser extends ModelRights {
  readonly name: string;
  readonly #rules: readonly string[];

  /** @param words A whole ACL SETUSER command. */
  constructor([, , name, ...rules]: readonly string[]) {
    super(rules);
    this.name = name;
    this.#rules = rules;
  }

  /** False if the words contain a forbidden verb. */
  mayRun(words: readonly string[]): boolean {
    return !words.some((word) => this.#rules.includes(`-${word}`));
  }

  /** Whether the user may touch all that the command names. A script's calls are checked only when they run. */
  maySend(meaning: AnyMeaning, bucket: string): boolean {
    if (isImmediateAnswer(meaning)) return true;
    if ('type' in meaning) return this.may(bind(meaning, bucket));
    if ('carried' in meaning) return this.maySend(meaning.carried, bucket);
    if (meaning.does === 'watch') return meaning.keys.every((key) => this.mayRead({ bucket, key }));
    if (meaning.does === 'use') return this.mayUse(meaning.bucket);
    return meaning.does !== 'scan' || this.mayUse(bucket);
  }
}
