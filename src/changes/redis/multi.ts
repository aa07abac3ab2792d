/** Puts the commands of events into one MULTI, and tells what Redis has made of it. */

import { byteTextOf } from '../../codec/byte_text.ts';
import type { Steps } from '../../io/steps.ts';
import type { OfKey } from '../../kv/requests/request.ts';
import { REDIS_FIELD_DEADLINE_MS_MAX, type Words } from '../../protocol/kind_exchange.ts';
import { describeKey } from '../describe_key.ts';
import type { KeyEvent } from '../stream/event.ts';
import { commandsOf } from '../stream/event_commands.ts';
import type { RedisLink } from './redis_link.ts';
import { select } from './redis_mark.ts';

/** Counted for each word, since it costs memory on both sides however short it is. */
const WORD_BYTES = 32;
const UNKNOWN_COMMAND = /^ERR (unknown (sub)?command|wrong number of arguments)/;

export interface Write {
  readonly event: KeyEvent;
  readonly database: number;
  readonly commands: readonly Words[];
  readonly bytes: number;
  /** `early` and `whole`: see `MomentView`. Their ids mean nothing. */
  readonly origin: 'stream' | 'early' | 'whole';
  /** See `defer`. Only the mark passes it. */
  readonly isDeferred?: true;
}

/** Redis has refused a command. */
export interface Omission {
  /** Such as a type and a verb. */
  readonly sort: string;
  readonly line: string;
}

type Subject = KeyEvent | { readonly library: string };

export function writeOf(event: KeyEvent, database: number, origin: Write['origin']): Write {
  const commands = commandsOf(event, (atMs) => Math.min(Math.max(1, atMs), Number.MAX_SAFE_INTEGER)).map(
    withinRedisLimit,
  );
  let bytes = 0;
  for (const words of commands) for (const word of words) bytes += WORD_BYTES + word.length;
  return { event, database, commands, bytes, origin };
}

export function nameOf({ bucket, key }: OfKey): string {
  return `${bucket} ${byteTextOf(key)}`;
}

/** Whether the event has only a part of the value, and so needs the rest in Redis. */
export function isPartial({ op, after }: KeyEvent): boolean {
  return op === 'update' && after === null;
}

export class Multi {
  readonly #commands: Words[] = [['MULTI']];
  readonly #subjects: (Subject | undefined)[] = [];
  readonly #leftOut: Omission[] = [];
  /** They come last, since one in the past would delete a key that the next event changes. */
  readonly #expiries = new Map<string, Write>();
  readonly #lacking: Map<string, string>;
  #selected = -1;

  /** @param lacking Has Redis' answer to each verb that it does not know, and gets more. Those are left out. */
  constructor(lacking: Map<string, string>) {
    this.#lacking = lacking;
  }

  add(write: Write): void {
    const { event, database, commands } = write;
    const expires = commands.at(-1)?.[0] === 'PEXPIREAT';
    if (expires) this.#expiries.set(nameOf(event), write);
    else if (this.#expiries.size > 0) this.#expiries.delete(nameOf(event));
    this.#select(database);
    for (const words of expires ? commands.slice(0, -1) : commands) this.#push(words, event);
  }

  addToLibrary(library: string, words: Words): void {
    this.#push(words, { library });
  }

  /** @param last Stores the mark. @returns null if Redis has executed nothing, and another attempt is due at once. */
  *send(link: RedisLink, last: readonly Words[]): Steps<Omission[] | null> {
    const [commands, subjects, lacking] = [this.#commands, this.#subjects, this.#lacking];
    for (const { event, database, commands: own } of this.#expiries.values()) {
      this.#select(database);
      this.#push(own[own.length - 1], event);
    }
    commands.push(...last, ['EXEC']);
    const replies = yield* link.send(commands);
    const outcome = replies[replies.length - 1];
    if (outcome.type !== 'array') {
      const known = lacking.size;
      for (const [at, reply] of replies.entries()) {
        if (reply.type !== 'error' || (reply === outcome && lacking.size > known)) continue;
        const [subject, isDenied] = [subjects[at], reply.text.startsWith('NOPERM')];
        if (
          subject === undefined ||
          !(UNKNOWN_COMMAND.test(reply.text) || (isDenied && 'library' in subject))
        )
          throw link.refusal(reply.text.replace(/^EXECABORT .*? because of: /, ''));
        // Redis quotes the arguments, which are data.
        lacking.set(String(commands[at][0]), reply.text.replace(/, with args.*/s, ''));
      }
      return null;
    }
    if (outcome.items === null) return null;
    const refused = outcome.items.flatMap((reply, at) => {
      const subject = subjects[at + 1];
      if (reply.type !== 'error' || reply.text === 'ERR Library not found') return [];
      if (subject === undefined) throw link.error(reply.text);
      return omissionOf(subject, commands[at + 1], reply.text);
    });
    return [...this.#leftOut, ...refused];
  }

  #select(database: number): void {
    if (database !== this.#selected) this.#commands.push(select(database));
    this.#selected = database;
  }

  #push(words: Words, subject: Subject): void {
    const refusal = this.#lacking.get(String(words[0]));
    if (refusal === undefined) this.#subjects[this.#commands.push(words) - 1] = subject;
    else this.#leftOut.push(omissionOf(subject, words, refusal));
  }
}

function omissionOf(subject: Subject, [verb]: Words, refusal: string): Omission {
  const [type, what] =
    'library' in subject
      ? [`library ${subject.library}`, `the library ${subject.library}`]
      : [subject.type, `all of ${describeKey(subject)}, a ${subject.type}`];
  return { sort: `${type} ${verb}`, line: `Redis cannot hold ${what}: it answers ${verb} with ${refusal}` };
}

function withinRedisLimit(words: Words): Words {
  const isFar = words[0] === 'HPEXPIREAT' && Number(words[2]) > REDIS_FIELD_DEADLINE_MS_MAX;
  return isFar ? words.with(2, String(REDIS_FIELD_DEADLINE_MS_MAX)) : words;
}
