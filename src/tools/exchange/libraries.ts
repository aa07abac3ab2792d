/** Reads and loads the libraries of Redis' functions. They belong to the server, not to a database. */

import { librariesOfPayload } from '../../kinds/rdb/payload.ts';
import { isWord, printable } from '../../protocol/arguments.ts';
import { itemsOf } from '../../protocol/kind_exchange.ts';
import type { Link, Warn } from './export_run.ts';
import type { Kept } from './keeping_importer.ts';
import { bulkOf } from './record.ts';

const LIBRARY_EXISTS = /^ERR Library .* already exists/;

/** Returns the source of each library. A server without functions has none. */
export async function readLibraries(link: Link, warn: Warn): Promise<Buffer[]> {
  const [reply] = await link.send([['FUNCTION', 'LIST', 'WITHCODE']]);
  if (reply.type === 'error') {
    if (!reply.text.startsWith('ERR unknown command'))
      warn(`not copied: functions, if there are any: ${reply.text}`);
    return [];
  }
  return itemsOf(reply).flatMap((library) => {
    const items = itemsOf(library);
    const name = items.findIndex((item, at) => at % 2 === 0 && String(bulkOf(item)) === 'library_code');
    return bulkOf(items[name + 1]) ?? [];
  });
}

/** Replaces a library of the same name, unless existing data is kept. It may be repeated. */
export async function loadLibrary(
  link: Link,
  code: Buffer,
  warn: Warn,
  kept: Kept | null = null,
): Promise<void> {
  const [reply] = await link.send([['FUNCTION', 'LOAD', ...(kept === null ? ['REPLACE'] : []), code]]);
  if (reply.type !== 'error') return;
  if (kept !== null && LIBRARY_EXISTS.test(reply.text)) {
    kept.libraries++;
    return;
  }
  warn(`not copied: the function library '${printable(Buffer.from(nameOf(code), 'latin1'))}': ${reply.text}`);
}

/** The libraries that a file leaves at its end. */
export class Libraries {
  readonly #codes = new Map<string, Buffer>();

  add(code: Buffer): void {
    this.#codes.set(nameOf(code), Buffer.from(code));
  }

  /** Takes a FUNCTION command that has succeeded in Redis. @throws RdbError */
  apply(words: readonly Buffer[]): void {
    const [, action, argument, policy] = words;
    if (isWord(action, 'FLUSH') || (policy !== undefined && isWord(policy, 'FLUSH'))) this.#codes.clear();
    if (isWord(action, 'LOAD')) this.add(words[words.length - 1]);
    else if (isWord(action, 'DELETE')) this.#codes.delete(argument.toString('latin1'));
    else if (isWord(action, 'RESTORE')) for (const code of librariesOfPayload(argument)) this.add(code);
  }

  async load(link: Link, warn: Warn): Promise<void> {
    for (const code of this.#codes.values()) await loadLibrary(link, code, warn);
  }
}

function nameOf(code: Buffer): string {
  return /^#!.*?\bname=["']?(\w+)/i.exec(code.toString('latin1', 0, 1024))?.[1] ?? '';
}
