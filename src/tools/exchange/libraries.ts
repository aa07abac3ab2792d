/** Reads and loads the libraries of Redis' functions. They belong to the server, not to a database. */

import { printable } from '../../protocol/arguments.ts';
import { itemsOf } from '../../protocol/kind_exchange.ts';
import type { Link, Warn } from './export_run.ts';
import { bulkOf } from './record.ts';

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

/** Replaces a library of the same name, so it may be repeated. */
export async function loadLibrary(link: Link, code: Buffer, warn: Warn): Promise<void> {
  const [reply] = await link.send([['FUNCTION', 'LOAD', 'REPLACE', code]]);
  if (reply.type !== 'error') return;
  const name = /^#!.*?\bname=(\S+)/.exec(code.toString('latin1', 0, 1024))?.[1] ?? '';
  warn(`not copied: the function library '${printable(Buffer.from(name, 'latin1'))}': ${reply.text}`);
}
