/** Turns the keys of a Redis database into the writes of an import. */

import { DEFAULT_LIMITS } from '../../../protocol/command.ts';
import type { BucketLink } from '../bucket_link.ts';
import type { Link } from '../export_run.ts';
import { joinedCommands } from '../joined_commands.ts';
import { importerFor, type Kept } from '../keeping_importer.ts';
import { leaveOutExcess, notWhole, type Write } from '../record.ts';
import { isSupported, type KeyWarn, readKeys, scanKeys } from './read_keys.ts';

const TOO_LONG = `a value has over ${DEFAULT_LIMITS.valueBytes} bytes (max value bytes)`;

interface KeyWrite extends Write {
  readonly key: Buffer;
}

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
  kept: Kept | null = null,
): Promise<number> {
  let copied = 0;
  async function* writes(): AsyncGenerator<KeyWrite> {
    for await (const keys of pagesOfKeys) {
      for await (const { key, type, pages } of readKeys(source, keys, warn)) {
        for await (const records of pages) {
          for (const words of joinedCommands(records)) {
            // A node closes the connection at such a word.
            if (words.every(({ length }) => length <= DEFAULT_LIMITS.valueBytes))
              yield { line: 0, words, key };
            else {
              warn(notWhole(key, TOO_LONG), key);
              importer.onOmission?.(target.bucket, key, TOO_LONG);
            }
          }
          onKeys(copied);
        }
        if (isSupported(type) && type !== 'none') copied++;
      }
    }
  }
  const importer = importerFor<KeyWrite>(kept, target, () => {}, {
    onRefused: (write, refusal) => leaveOutExcess(write, refusal, (message) => warn(message, write.key)),
  });
  await importer.run(writes());
  return copied;
}
