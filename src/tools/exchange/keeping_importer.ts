/**
 * An import that keeps existing keys. It groups the writes of its input into whole keys for a `KeyWriter`. So each key must begin
 * with a command that replaces it, and its other commands must follow at once, as in every export. Anything else is refused: a
 * later command on a key could not tell whether this import has written that key or kept it.
 */

import { counted } from '../../base/counted.ts';
import { toError } from '../../base/errors.ts';
import { NodeRandom } from '../../io/node/random.ts';
import { runToEnd } from '../../io/node/run_to_end.ts';
import { isWord, printable } from '../../protocol/arguments.ts';
import type { BucketLink } from './bucket_link.ts';
import type { Warn } from './export_run.ts';
import { Importer, type ImporterHooks, stopAt } from './importer.ts';
import { type KeyOutcome, KeyWriter, keyPlaceOf, setsExpiry, type WholeKey } from './key_writer.ts';
import { NumberedWrites } from './numbered_writes.ts';
import { exceedsLimit, isStreamDetail, RecordError, toBuffer, type Write } from './record.ts';

/** Each of these is a whole value. Only its expiry may follow. */
const WHOLE_VERBS = ['SET', 'SETEX', 'PSETEX', 'SETNX', 'RESTORE'];

/** Counts what an import has left as it was. */
export interface Kept {
  keys: number;
  libraries: number;
}

interface Hooks<Item extends Write> extends Pick<ImporterHooks<Item>, 'onEmptyReply'> {
  /** Gets the key's first write, or a stream's detail, which older nodes refuse. Unless it throws, the import goes on without that key. */
  readonly onRefused?: (write: Item, refusal: string) => void;
}

interface ImportedKey<Item> extends WholeKey {
  readonly key: Buffer;
  /** The write that stands for it in a message. */
  shown: Item;
  readonly takesMembers: boolean;
}

interface AnyImporter<Item extends Write> extends Pick<Importer<Item>, 'imported' | 'describeStop'> {
  run(writes: AsyncIterable<Item>): Promise<void>;
  /** The input calls it in the place of a write that it leaves out. */
  onOmission?(bucket: string, key: Buffer, why: string): void;
}

/** @param kept Null for an import that overwrites. */
export function importerFor<Item extends Write = Write>(
  kept: Kept | null,
  link: BucketLink,
  warn: Warn,
  hooks: Hooks<Item> = {},
): AnyImporter<Item> {
  return kept === null ? new Importer(link, warn, hooks) : new KeepingImporter(kept, link, warn, hooks);
}

class KeepingImporter<Item extends Write> {
  /** The records that have been read. */
  imported = 0;
  readonly #kept: Kept;
  readonly #link: BucketLink;
  readonly #hooks: Hooks<Item>;
  readonly #definitions: Importer<Item>;
  readonly #writes: NumberedWrites;
  readonly #writer: KeyWriter<ImportedKey<Item>>;
  #written = 0;
  #open: ImportedKey<Item> | null = null;
  /** One batch is in flight while the next is parsed. */
  #sending: Promise<void> = Promise.resolve();

  constructor(kept: Kept, link: BucketLink, warn: Warn, hooks: Hooks<Item>) {
    this.#kept = kept;
    this.#link = link;
    this.#hooks = hooks;
    this.#definitions = new Importer(link, warn, hooks);
    this.#writes = new NumberedWrites(link);
    this.#writer = new KeyWriter({
      writes: this.#writes,
      random: new NodeRandom(),
      onOutcome: (key, outcome) => this.#onOutcome(key, outcome),
      onEmptyReply: ({ shown }, words) => hooks.onEmptyReply?.({ ...shown, words: words.map(toBuffer) }),
    });
  }

  /** @throws RecordError, ClientError */
  async run(writes: AsyncIterable<Item>): Promise<void> {
    try {
      await this.#read(writes);
      this.#endKey();
    } finally {
      // After an error in the input, the open key may lack commands. Those before it are imported.
      await this.#flush().finally(() => runToEnd(this.#writes.close()));
    }
  }

  /** A repeat would keep a key that lacks a part, even after the limit has been raised. */
  onOmission(bucket: string, key: Buffer, why: string): void {
    if (exceedsLimit(why) && this.#open?.bucket === bucket && this.#open.key.equals(key))
      this.#writer.abandon();
  }

  describeStop(error: unknown): string {
    const place = error instanceof RecordError ? `line ${error.line}: ` : '';
    const done = `Imported: ${counted(this.#written, 'key')}, each whole. Kept: ${this.#kept.keys}.`;
    return `${place}${toError(error).message}\n${done} It is safe to run the command again.`;
  }

  async #read(writes: AsyncIterable<Item>): Promise<void> {
    for await (const write of writes) {
      if (write.definitions === undefined) this.#add(write);
      else {
        this.#endKey();
        await this.#flush();
        await this.#definitions.run([write]);
      }
      if (write.isPartial !== true) this.imported++;
      if (this.#writer.hasWork) await this.#send();
    }
  }

  #add(write: Item): void {
    const { words, line, bucket = this.#link.bucket } = write;
    const key = words.at(keyPlaceOf(words) ?? words.length);
    const takesMembers = isWord(words[0], 'DEL');
    const open = this.#open;
    if (key !== undefined && (takesMembers || WHOLE_VERBS.some((verb) => isWord(words[0], verb)))) {
      this.#endKey();
      this.#open = { bucket, key, ifPresent: 'keep', shown: write, takesMembers };
      this.#writer.begin(this.#open);
    } else if (open?.bucket !== bucket || !key?.equals(open.key) || !(open.takesMembers || setsExpiry(words)))
      throw new RecordError(
        line,
        `--keep-existing needs whole keys, but this ${printable(words[0])} is no part of one: give each key one SET or RESTORE, or begin it with DEL and keep its commands together, as export does`,
      );
    if (this.#open?.takesMembers && isStreamDetail(words)) this.#open.shown = write;
    this.#writer.add(words);
  }

  #endKey(): void {
    if (this.#open !== null) this.#writer.end();
    this.#open = null;
  }

  async #send(): Promise<void> {
    await this.#sending;
    this.#sending = runToEnd(this.#writer.takeWork());
    // The next wait throws it.
    this.#sending.catch(() => {});
  }

  async #flush(): Promise<void> {
    this.#writer.endBatch();
    await this.#send();
    await this.#sending;
  }

  #onOutcome({ shown }: ImportedKey<Item>, outcome: KeyOutcome): void {
    if (outcome === 'written') this.#written++;
    else if (outcome === 'kept') this.#kept.keys++;
    else if (outcome !== 'abandoned') (this.#hooks.onRefused ?? stopAt)(shown, outcome.refusal);
  }
}
