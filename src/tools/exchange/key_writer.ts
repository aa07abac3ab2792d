/**
 * Writes whole keys into a cluster that is in use. Each key appears at one instant and complete, or not at all. Unless it is to
 * replace, it is written only if it is absent at that instant, so a concurrent writer always wins.
 *
 * Small keys share a transaction. A string has `NX`, and any other key a guard. If guards fail, the reply names the keys that exist,
 * and the others are sent again. A refused batch is retried in halves, which finds the key at fault.
 *
 * A caller may begin each transaction with commands of its own, which can abort it for some of its keys.
 *
 * A key that outgrows a transaction is built under a temporary name in its slot, and renamed together with its last commands.
 * Each part renews the temporary key's expiry, so a crash leaves nothing for long.
 */

import { assert } from '../../base/assert.ts';
import { size } from '../../base/sizes.ts';
import type { CommandParts } from '../../client/command_connection.ts';
import type { ClientReply } from '../../client/reply_reader.ts';
import { byteTextOf } from '../../codec/byte_text.ts';
import { equalBytes, utf8 } from '../../codec/bytes.ts';
import { slotOf } from '../../codec/slots.ts';
import type { Random } from '../../io/random.ts';
import type { Steps } from '../../io/steps.ts';
import { DATA_COMMANDS } from '../../kinds/index.ts';
import { isWord } from '../../protocol/arguments.ts';
import { integerOf, itemsOf, type ReadReply } from '../../protocol/kind_exchange.ts';
import { TRANSACTION_COMMANDS_MAX } from '../../protocol/transaction_commands.ts';
import { type NumberedWrites, reasonIn } from './numbered_writes.ts';
import { tagOfSlot } from './slot_tags.ts';

export const BATCH_BYTES = 1024 * 1024;
/** Each argument counts as this many extra bytes, so that a batch of tiny ones stays below the argument limit. */
const WORD_BYTES = 16;
/** Leaves room for the guards, the prelude and the commands on a temporary key. */
const COMMANDS_MAX = size('whole-key-commands', TRANSACTION_COMMANDS_MAX - 8, 3);
const TEMPORARY_NAME = 'envelopedb-part:';
const TEMPORARY_MS = String(10 * 60_000);
const TEMPORARY_GONE = 'its temporary key was deleted, or has expired';
const EXPIRY_VERBS = ['PEXPIREAT', 'EXPIREAT', 'PEXPIRE', 'EXPIRE', 'PERSIST'];

export type Command = readonly Uint8Array[];

/** `kept`: the key existed, or has been touched. Unless it is `written`, nothing of it is. */
export type KeyOutcome = 'written' | 'kept' | 'abandoned' | { readonly refusal: string };

export interface WholeKey {
  readonly bucket: string;
  readonly key: Uint8Array;
  /** `absent`: the `prelude` makes sure of that. */
  readonly ifPresent: 'keep' | 'replace' | 'absent';
}

export interface KeyWriterOptions<Key extends WholeKey> {
  readonly writes: NumberedWrites;
  readonly random: Random;
  /** It gets the keys in their order. If it throws, no later batch is sent. */
  readonly onOutcome: (key: Key, outcome: KeyOutcome) => void;
  /** Gets each command that was answered an empty array. */
  readonly onEmptyReply?: (key: Key, command: Command) => void;
  /** The commands before those that make these keys appear. */
  readonly prelude?: (keys: readonly Key[]) => readonly CommandParts[];
  /** For each key, whether the prelude would refuse it, so that it is kept as it is. It is asked just before, and after a refusal. */
  readonly findKept?: (keys: readonly Key[]) => Steps<readonly boolean[]>;
}

interface Pending<Key> {
  readonly whole: Key;
  /** Those that no part has taken. */
  commands: Command[];
  bytes: number;
  /** They come last, since the temporary key has an expiry of its own. */
  readonly expiries: Command[];
  /** Set once the key has outgrown a transaction. It is not built while all its members have expired. */
  temporary: { readonly name: Uint8Array; isBuilt: boolean } | null;
  outcome: KeyOutcome | null;
}

export function bytesOfCommand(words: CommandParts): number {
  let bytes = 0;
  for (const word of words) bytes += word.length + WORD_BYTES;
  return bytes;
}

/** Where the command first has its key. Null unless it has exactly one, which TS.MADD may repeat. */
export function keyPlaceOf(words: Command): number | null {
  const command = DATA_COMMANDS.find(words[0]);
  const subcommand = words.length > 1 ? (command?.subcommands?.find(words[1]) ?? null) : null;
  const keys = (subcommand ?? command)?.keys;
  const first = subcommand === null ? 1 : 2;
  if (keys === 'second') return 2;
  if (keys === 'triples')
    return words.every((word, at) => at % 3 !== 1 || equalBytes(word, words[1])) ? 1 : null;
  return keys === 'first' || (keys === 'all' && words.length === first + 1) ? first : null;
}

function withKey(words: Command, key: Uint8Array): Command {
  const place = keyPlaceOf(words);
  assert(place !== null, 'a command of a whole key has one key');
  const isRepeated = DATA_COMMANDS.find(words[0])?.keys === 'triples';
  return words.map((word, at) => ((isRepeated ? at % 3 : at) === place ? key : word));
}

export function setsExpiry([verb]: Command): boolean {
  return EXPIRY_VERBS.some((word) => isWord(verb, word));
}

/** The caller gives key after key with `begin`, `add` and `end`, and runs `takeWork` whenever `hasWork`. */
export class KeyWriter<Key extends WholeKey> {
  readonly #options: KeyWriterOptions<Key>;
  #open: Pending<Key> | null = null;
  #batch: Pending<Key>[] = [];
  /** All guards are evaluated before the first command, so a batch has no key twice. */
  readonly #names = new Set<string>();
  #commands = 0;
  #bytes = 0;
  #work: Steps<void>[] = [];

  constructor(options: KeyWriterOptions<Key>) {
    this.#options = options;
  }

  get hasWork(): boolean {
    return this.#work.length > 0;
  }

  begin(whole: Key): void {
    this.#open = { whole, commands: [], bytes: 0, expiries: [], temporary: null, outcome: null };
  }

  /** @param words A command on the key alone, which builds it from nothing together with those before. */
  add(words: Command): void {
    const open = this.#open;
    assert(open !== null, 'a command belongs to a key');
    if (open.outcome !== null || (open.commands.length === 0 && isWord(words[0], 'DEL'))) return;
    if (setsExpiry(words)) {
      open.expiries.push(words);
      return;
    }
    const bytes = bytesOfCommand(words);
    const isFull = open.commands.length >= COMMANDS_MAX.value || open.bytes + bytes > BATCH_BYTES;
    if (isFull && open.commands.length > 0) {
      this.endBatch();
      open.temporary ??= { name: this.#temporaryName(open.whole.key), isBuilt: false };
      this.#work.push(this.#writePart(open, open.commands));
      [open.commands, open.bytes] = [[], 0];
    }
    open.commands.push(words);
    open.bytes += bytes;
  }

  /** The key lacks a command, and shall not be written. It must still end. */
  abandon(): void {
    if (this.#open !== null) this.#open.outcome ??= 'abandoned';
  }

  end(): void {
    const open = this.#open;
    assert(open !== null, 'a key ends once');
    this.#open = null;
    if (open.temporary !== null) {
      this.#work.push(this.#writeLastPart(open));
      return;
    }
    const name = byteTextOf(open.whole.key);
    // A guard and its answer count as commands.
    const commands = isPlainString(open) ? 1 : open.commands.length + open.expiries.length + 2;
    const fits =
      this.#commands + commands <= COMMANDS_MAX.value &&
      this.#bytes + open.bytes <= BATCH_BYTES &&
      this.#batch.at(0)?.whole.bucket === open.whole.bucket &&
      !this.#names.has(name);
    if (!fits) this.endBatch();
    this.#batch.push(open);
    this.#names.add(name);
    this.#commands += commands;
    this.#bytes += open.bytes;
    // A transaction takes only one.
    if (open.commands.length > 0 && isWord(open.commands[0][0], 'RESTORE')) this.endBatch();
  }

  /** Makes work of the keys that have ended. */
  endBatch(): void {
    if (this.#batch.length === 0) return;
    this.#work.push(this.#writeBatch(this.#batch));
    [this.#batch, this.#commands, this.#bytes] = [[], 0, 0];
    this.#names.clear();
  }

  /** More keys may be given while the steps run, but the next work must wait for them. @throws ClientError */
  takeWork(): Steps<void> {
    return inTurn(this.#work.splice(0));
  }

  *#writeBatch(batch: readonly Pending<Key>[]): Steps<void> {
    yield* this.#keepSome(withoutOutcome(batch));
    for (let left = withoutOutcome(batch); left.length > 0; left = withoutOutcome(left)) {
      const refusal = yield* this.#tryBatch(left);
      if (refusal === null || (yield* this.#keepSome(left))) continue;
      if (left.length === 1) left[0].outcome = { refusal };
      else {
        yield* this.#writeBatch(batch.slice(0, batch.length >> 1));
        return yield* this.#writeBatch(batch.slice(batch.length >> 1));
      }
    }
    for (const pending of batch) this.#report(pending);
  }

  /** Returns whether the prelude refuses some of the keys, which then have their outcome. */
  *#keepSome(batch: readonly Pending<Key>[]): Steps<boolean> {
    const { findKept } = this.#options;
    const kept = findKept && batch.length > 0 ? yield* findKept(batch.map(({ whole }) => whole)) : null;
    for (const [at, pending] of batch.entries()) if (kept?.[at]) pending.outcome = 'kept';
    return kept?.includes(true) === true;
  }

  /** Gives at least one key its outcome, or returns the refusal. */
  *#tryBatch(batch: readonly Pending<Key>[]): Steps<string | null> {
    const guarded = batch.filter(needsGuard);
    const commands = batch.map(commandsOf);
    const reply = yield* this.#transact(
      batch[0].whole.bucket,
      batch.map(({ whole }) => whole),
      {
        guards: guarded.map(({ whole }) => ['ABSENT', whole.key]),
        success: commands.flat(),
        failure: guarded.map(({ whole }) => ['EXISTS', whole.key]),
      },
    );
    if (typeof reply === 'string') return reply;
    const { holds, results } = reply;
    if (!holds) {
      for (const [at, pending] of guarded.entries()) if (integerOf(results[at]) > 0) pending.outcome = 'kept';
      assert(
        guarded.some(({ outcome }) => outcome !== null),
        'a failed guard has a key that exists',
      );
      return null;
    }
    let at = 0;
    for (const [place, pending] of batch.entries()) {
      const result = results[at];
      const isKept = isPlainString(pending) && result.type === 'bulk' && result.value === null;
      pending.outcome = isKept ? 'kept' : 'written';
      this.#reportEmpty(pending, commands[place], results, at);
      at += commands[place].length;
    }
    return null;
  }

  *#writePart(pending: Pending<Key>, part: readonly Command[]): Steps<void> {
    const { temporary } = pending;
    assert(temporary !== null, 'a key in parts has a temporary name');
    const { name } = temporary;
    const renamed = part.map((words) => withKey(words, name));
    const results = yield* this.#tryPart(pending, [...renamed, ['PEXPIRE', name, TEMPORARY_MS]], []);
    if (results === null) return;
    temporary.isBuilt = integerOf(results[part.length]) === 1;
    this.#reportEmpty(pending, part, results, 0);
  }

  *#writeLastPart(pending: Pending<Key>): Steps<void> {
    const { temporary, commands, expiries, whole } = pending;
    const rename = temporary?.isBuilt
      ? [
          ['PERSIST', temporary.name],
          ['RENAME', temporary.name, whole.key],
        ]
      : [['DEL', whole.key]];
    const results = yield* this.#tryPart(pending, [...rename, ...commands, ...expiries], [whole]);
    if (results !== null) this.#reportEmpty(pending, commands, results, rename.length);
    else if (temporary?.isBuilt)
      yield* this.#options.writes.send({ bucket: whole.bucket, words: ['DEL', temporary.name] });
    pending.outcome ??= 'written';
    this.#report(pending);
  }

  /** Returns null if the key has got its outcome instead, now or before. */
  *#tryPart(
    pending: Pending<Key>,
    success: readonly CommandParts[],
    appearing: readonly Key[],
  ): Steps<readonly ReadReply[] | null> {
    const { temporary, whole } = pending;
    if (temporary === null) return null;
    const { bucket, key } = whole;
    const keeps = whole.ifPresent === 'keep';
    const built = temporary.isBuilt ? [['EXISTS', temporary.name]] : [];
    if (pending.outcome !== null) return null;
    // An earlier part only saves work by its guard.
    const guards = keeps ? [['ABSENT', key], ...built] : built;
    const reply = yield* this.#transact(bucket, appearing, { guards, success, failure: [['EXISTS', key]] });
    if (typeof reply === 'string') {
      if (!(yield* this.#keepSome([pending]))) pending.outcome = { refusal: reply };
    } else if (reply.holds) return reply.results;
    else pending.outcome = keeps && integerOf(reply.results[0]) > 0 ? 'kept' : { refusal: TEMPORARY_GONE };
    return null;
  }

  *#transact(
    bucket: string,
    appearing: readonly Key[],
    { guards, success, failure }: Readonly<Record<'guards' | 'success' | 'failure', readonly CommandParts[]>>,
  ): Steps<{ readonly holds: boolean; readonly results: readonly ReadReply[] } | string> {
    const words: (string | Uint8Array)[] = ['TXN'];
    const append = (branch: string, commands: readonly CommandParts[]): void => {
      words.push(branch);
      for (const command of commands) {
        words.push(String(command.length));
        for (const word of command) words.push(word);
      }
    };
    for (const [at, guard] of guards.entries()) words.push(at === 0 ? 'IF' : 'AND', ...guard);
    const prelude = appearing.length === 0 ? [] : (this.#options.prelude?.(appearing) ?? []);
    append('THEN', [...prelude, ...success]);
    if (guards.length > 0) append('ELSE', failure);
    const reply: ClientReply | string = yield* this.#options.writes.send({ bucket, words });
    if (typeof reply === 'string') return reasonIn(reply);
    const [branch, results] = itemsOf(reply);
    const holds = integerOf(branch) === 1;
    return { holds, results: itemsOf(results).slice(holds ? prelude.length : 0) };
  }

  #temporaryName(key: Uint8Array): Uint8Array {
    const digits = [0, 1].map(() => this.#options.random.below(2 ** 32).toString(36));
    return utf8(tagOfSlot(slotOf(key)) + TEMPORARY_NAME + digits.join('-'));
  }

  #report({ whole, outcome }: Pending<Key>): void {
    assert(outcome !== null, 'a key is reported with its outcome');
    this.#options.onOutcome(whole, outcome);
  }

  #reportEmpty(
    { whole }: Pending<Key>,
    commands: readonly Command[],
    results: readonly ReadReply[],
    first: number,
  ): void {
    for (const [at, command] of commands.entries()) {
      const result = results[first + at];
      if (result.type === 'array' && result.items?.length === 0) this.#options.onEmptyReply?.(whole, command);
    }
  }
}

const [DEL, NX] = ['DEL', 'NX'].map(utf8);

/** Whether the key is one SET that takes `NX`. */
function isPlainString({ commands, expiries }: Pending<WholeKey>): boolean {
  if (commands.length !== 1 || expiries.length > 0) return false;
  const [words] = commands;
  return isWord(words[0], 'SET') && (words.length === 3 || (words.length === 5 && isWord(words[3], 'PXAT')));
}

function needsGuard(pending: Pending<WholeKey>): boolean {
  return pending.whole.ifPresent === 'keep' && !isPlainString(pending);
}

function commandsOf(pending: Pending<WholeKey>): readonly Command[] {
  const { whole, commands, expiries } = pending;
  if (isPlainString(pending)) return whole.ifPresent === 'keep' ? [[...commands[0], NX]] : commands;
  return [...(whole.ifPresent === 'replace' ? [[DEL, whole.key]] : []), ...commands, ...expiries];
}

function withoutOutcome<Key>(batch: readonly Pending<Key>[]): Pending<Key>[] {
  return batch.filter(({ outcome }) => outcome === null);
}

function* inTurn(work: readonly Steps<void>[]): Steps<void> {
  for (const steps of work) yield* steps;
}
