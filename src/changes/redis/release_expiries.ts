/** Sets back the expiries in some databases of a Redis that a stream of 2.0.0 has shifted: see `held_expiry.ts`. */
import type { CommandParts } from '../../client/command_connection.ts';
import { itemsOf } from '../../protocol/kind_exchange.ts';
import { releases } from '../../tools/exchange/follow/held_expiry.ts';
import { bulkOf } from '../../tools/exchange/record.ts';
import type { RedisLink } from './redis_link.ts';

const PAGE = 1000;

/** @param onProgress Gets the number of keys that have been looked at. */
export async function releaseExpiries(
  link: RedisLink,
  databases: readonly number[],
  onProgress: (keys: number) => void,
): Promise<void> {
  let count = 0;
  for (const database of databases) {
    await link.ask([['SELECT', String(database)]]);
    let cursor = '0';
    do {
      const [next, page] = itemsOf((await link.ask([['SCAN', cursor, 'COUNT', String(PAGE)]]))[0]);
      const keys = itemsOf(page).flatMap((key) => bulkOf(key) ?? []);
      const commands: CommandParts[] = [];
      for await (const command of releases(link, keys, 'fields'))
        if (commands.push(command) === PAGE) await link.ask(commands.splice(0));
      await link.ask(commands);
      count += keys.length;
      onProgress(count);
      cursor = String(bulkOf(next));
    } while (cursor !== '0');
  }
}
