/** Turns the keys of a Redis database into the writes of an import. */

import { JOINED_BYTES_MAX, JOINED_WORDS_MAX } from '../../../kinds/rdb/key_writes.ts';
import { DEFAULT_LIMITS } from '../../../protocol/command.ts';
import type { ExportRecord } from '../../../protocol/kind_exchange.ts';
import type { BucketLink } from '../bucket_link.ts';
import type { Link } from '../export_run.ts';
import { Importer } from '../importer.ts';
import { leaveOutExcess, notWhole, toBuffer, type Write } from '../record.ts';
import { isSupported, type KeyWarn, readKeys, scanKeys } from './read_keys.ts';

interface KeyWrite extends Write {
  readonly key: Buffer;
}

/** These commands take any number of members, so consecutive ones of a key can be joined. */
const JOINED_VERBS: readonly unknown[] = ['HSET', 'RPUSH', 'SADD', 'ZADD'];

/**
 * Returns the number of keys read.
 * @param warn Gets everything that is left out of a key, such as what exceeds a limit.
 * @param onKeys Gets the number of keys so far.
 * @param pagesOfKeys The keys to copy; by default all.
 */
export async function copyKeys(
  source: Link,
  target: BucketLink,
  warn: KeyWarn,
  onKeys: (keys: number) => void,
  pagesOfKeys: AsyncIterable<Buffer[]> | Iterable<Buffer[]> = scanKeys(source),
): Promise<number> {
  let copied = 0;
  async function* writes(): AsyncGenerator<KeyWrite> {
    for await (const keys of pagesOfKeys) {
      for await (const { key, type, pages } of readKeys(source, keys, warn)) {
        for await (const records of pages) {
          for (const words of joined(records)) {
            // A node closes the connection at such a word.
            if (words.every(({ length }) => length <= DEFAULT_LIMITS.valueBytes))
              yield { line: 0, words, key };
            else
              warn(
                notWhole(key, `a value has over ${DEFAULT_LIMITS.valueBytes} bytes (max value bytes)`),
                key,
              );
          }
          onKeys(copied);
        }
        if (isSupported(type) && type !== 'none') copied++;
      }
    }
  }
  const importer = new Importer<KeyWrite>(target, () => {}, {
    onRefused: (write, refusal) => leaveOutExcess(write, refusal, (message) => warn(message, write.key)),
  });
  await importer.run(writes());
  return copied;
}

/** The commands for records of one key. */
function joined(records: readonly ExportRecord[]): Buffer[][] {
  const commands: Buffer[][] = [];
  let [verb, bytes]: [unknown, number] = [null, 0];
  for (const record of records) {
    const words = record.words.map(toBuffer);
    const added = words.reduce((sum, { length }) => sum + length, 0);
    const last = commands[commands.length - 1];
    const isJoinable = record.words[0] === verb && JOINED_VERBS.includes(verb);
    if (isJoinable && last.length < JOINED_WORDS_MAX && bytes + added <= JOINED_BYTES_MAX) {
      last.push(...words.slice(2));
      bytes += added;
    } else {
      commands.push(words);
      [verb, bytes] = [record.words[0], added];
    }
  }
  return commands;
}
