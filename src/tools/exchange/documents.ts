/** JSON documents in exports and comparisons. Here they are marked strings, and in Redis a type of their own. */

import { isDenied } from '../../client/error_reason.ts';
import { JSON_TYPE } from '../../kinds/json/document_type.ts';
import { faultInRedis, isContainer, isJson } from '../../kinds/json/whole_texts.ts';
import { printable } from '../../protocol/arguments.ts';
import { requireSuccess } from './bucket_link.ts';
import type { Link, Warn } from './export_run.ts';
import type { Entry, KindRecord } from './record.ts';

/** Which strings an export writes as documents. `all` adds the unmarked ones that hold an object or an array. */
export type Documents = 'marked' | 'all' | 'none';

type Page = (Entry | KindRecord)[];

/** A node from before the mark. */
const UNKNOWN = /^ERR unknown (sub)?command/;

/** Sets `isDocument` in the entries, and drops those whose key has gone since they were read. */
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
        : await link.send(candidates.map(({ key }) => ['JSON.DEBUG', 'TYPE', key]));
    const replaced = new Map<Entry | KindRecord, Entry[]>();
    for (const [at, entry] of candidates.entries()) {
      const reply = replies[at];
      const type = 'text' in reply ? reply.text : '';
      if (!isDenied(type) && !UNKNOWN.test(type)) requireSuccess([reply]);
      if (type === 'none') replaced.set(entry, []);
      else if (type === JSON_TYPE || (which === 'all' && isContainer(entry.value)))
        replaced.set(entry, [{ ...entry, isDocument: true }]);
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

/** One document that RedisJSON refuses would keep Redis from loading the whole file. */
export function redisCanLoad({ key, value }: Entry, warn: Warn): boolean {
  const fault = faultInRedis(value.toString());
  if (fault !== null)
    warn(`the JSON document '${printable(key)}' becomes a string, since Redis refuses ${fault}`);
  return fault === null;
}
