/** JSON documents in exports and comparisons. Here they are marked strings, and in Redis a type of their own. */

import { isDenied } from '../../client/error_reason.ts';
import { JSON_TYPE } from '../../kinds/json/document_type.ts';
import { faultInRedis, isContainer, isJson } from '../../kinds/json/whole_texts.ts';
import { printable } from '../../protocol/arguments.ts';
import { integerOf, itemsOf, type ReadReply, type Words } from '../../protocol/kind_exchange.ts';
import { requireSuccess } from './bucket_link.ts';
import type { Link, Warn } from './export_run.ts';
import { bulkOf, type Entry, type KindRecord } from './record.ts';

/** Which strings an export writes as documents. `all` adds the unmarked ones that hold an object or an array. */
export type Documents = 'marked' | 'all' | 'none';

type Page = (Entry | KindRecord)[];

/** Sets `isDocument` in the entries. One whose value has changed since it was read is read again with its mark, or dropped if it is gone. */
export async function* withDocuments(
  pages: AsyncIterable<Page>,
  link: Link,
  which: Documents,
  warn: Warn,
): AsyncGenerator<Page> {
  let hasWarned = false;
  for await (const page of pages) {
    const candidates = page.filter(
      (entry): entry is Entry => which !== 'none' && 'value' in entry && isJson(entry.value),
    );
    const replies =
      candidates.length === 0
        ? []
        : await link.send(candidates.flatMap(({ key }) => [markOf(key), ['GETREV', key]]));
    const replaced = new Map<Entry | KindRecord, Entry[]>();
    for (const [at, first] of candidates.entries()) {
      const [mark, latest] = replies.slice(2 * at, 2 * at + 2);
      if (!isDenied(textOf(mark))) requireSuccess([mark]);
      const isOfThisValue = mark.type === 'error' || valueIn(latest)?.equals(first.value) === true;
      const [entry, type] = isOfThisValue ? [first, textOf(mark)] : await readWithMark(link, first.key);
      if (entry === null || type === 'none') replaced.set(first, []);
      else if (
        type === JSON_TYPE ||
        (which === 'all' && isContainer(entry.value) && (entry === first || isJson(entry.value)))
      )
        replaced.set(first, [{ ...entry, isDocument: true }]);
      else if (entry !== first) replaced.set(first, [entry]);
      else if (isDenied(type) && isContainer(entry.value) && !hasWarned) {
        warn(
          'JSON documents become strings, since the user may not run JSON.DEBUG TYPE: allow it, or give --documents',
        );
        hasWarned = true;
      }
    }
    yield replaced.size === 0 ? page : page.flatMap((entry): Page => replaced.get(entry) ?? [entry]);
  }
}

function markOf(key: Buffer): Words {
  return ['JSON.DEBUG', 'TYPE', key];
}

function textOf(reply: ReadReply): string {
  return 'text' in reply ? reply.text : '';
}

/** The value in a reply of GETREV. */
function valueIn(reply: ReadReply): Buffer | null {
  const value = reply.type === 'array' ? itemsOf(reply).at(1) : undefined;
  return value === undefined ? null : bulkOf(value);
}

/** @throws ClientError if the key has become a collection */
async function readWithMark(link: Link, key: Buffer): Promise<[entry: Entry | null, type: string]> {
  const replies = await link.ask([['MULTI'], ['GETREV', key], ['PEXPIRETIME', key], markOf(key), ['EXEC']]);
  const [read, expiry, mark] = requireSuccess([...itemsOf(replies[4])]);
  const value = valueIn(read);
  const ms = integerOf(expiry);
  return [value ? { key, value, expiresAtMs: ms < 0 ? null : ms } : null, textOf(mark)];
}

/** One document that RedisJSON refuses would keep Redis from loading the whole file. */
export function redisCanLoad({ key, value }: Entry, warn: Warn): boolean {
  const fault = faultInRedis(value.toString());
  if (fault !== null)
    warn(`the JSON document '${printable(key)}' becomes a string, since Redis refuses ${fault}`);
  return fault === null;
}
