/** Promotes a standby of three nodes: how long that takes by the size of the data, and what the proxy's clients notice. */

import { randomBytes } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import { Client } from '../../src/client/client.ts';
import { itemsOf, numberOf, textOf } from '../../src/display/replies.ts';
import { ProxyProcess } from '../../test/process/proxy_process.ts';
import { Pipe } from '../move/programs.ts';
import { addressOf, HOST, inSeconds, type Row, Site, type Sizes, type Standby, timed } from './site.ts';

const VALUE_BYTES = 1024;
const KEYS_PER_MEBIBYTE = 1024;
const SHARDS = 4;
const TELLERS = 8;
const ACCOUNTS = Array.from({ length: 64 }, (_none, at) => `account:${at}`);
/** The transfers run for this long before and after the switch. */
const AROUND_MS = 2000;

export async function* measurePromotion({ mebibytes }: Sizes): AsyncIterable<Row> {
  for (const size of mebibytes)
    yield await Site.with(async (site): Promise<Row> => {
      const primary = await site.primary(1);
      const keys = Math.ceil(size) * KEYS_PER_MEBIBYTE;
      const pipe = new Pipe(primary);
      for (let first = 0; first < keys; first += KEYS_PER_MEBIBYTE) {
        // Random values, since tables may be compressed.
        const values = randomBytes(KEYS_PER_MEBIBYTE * VALUE_BYTES);
        const valueAt = (at: number) => values.subarray(at * VALUE_BYTES, (at + 1) * VALUE_BYTES);
        await pipe.send(
          Array.from({ length: KEYS_PER_MEBIBYTE }, (_none, at) => ['SET', `key:${first + at}`, valueAt(at)]),
        );
      }
      await pipe.end();
      const standby = await site.standby(primary, 3);
      const ms = await timed(async () => {
        await promote(site, standby);
        await site.until(() => takesWrite(standby.ports[0]));
      });
      const found = numberOf(await (await site.connect(standby.ports[0])).command('DBSIZE'));
      if (found !== keys + 1) throw new Error(`the promoted cluster has ${found} of ${keys + 1} keys`);
      return [`promotion with ${size} MiB, until the first write`, inSeconds(ms), '10 s', '3 s'];
    });
}

export async function* measureSwitch(): AsyncIterable<Row> {
  yield* await Site.with(async (site): Promise<Row[]> => {
    const primary = await site.primary(3, SHARDS);
    const standby = await site.standby(primary, 3);
    const proxy = await ProxyProcess.start(primary.ports);
    site.onEnd(() => proxy.end());
    const books = { isOpen: true, errors: [] as string[], pauseMs: 0 };
    const tellers = Promise.all(
      Array.from({ length: TELLERS }, async (_none, at) =>
        transfer(await site.connect(proxy.port), at, books),
      ),
    );
    try {
      await pause(AROUND_MS);
      await promote(site, standby);
      await pause(AROUND_MS);
    } finally {
      books.isOpen = false;
    }
    const acknowledged = await tellers;
    const client = await site.connect(standby.ports[0]);
    const read = async (keys: string[]) =>
      itemsOf(await client.command('MGET', ...keys)).map((value) => Number(textOf(value)));
    const sum = (values: number[]): number => values.reduce((all, one) => all + one, 0);
    const stored = await read(acknowledged.map((_count, at) => `teller:${at}`));
    const lost = sum(acknowledged.map((count, at) => Math.max(0, count - stored[at])));
    if (sum(await read(ACCOUNTS)) !== 0) throw new Error('a transfer is half applied');
    if (sum(stored) > sum(acknowledged) + books.errors.length) throw new Error('a transfer is applied twice');
    for (const error of new Set(books.errors)) process.stderr.write(`a client of the proxy got: ${error}\n`);
    return [
      [`planned switch, ${SHARDS} shards: transfers lost`, `${lost} of ${sum(acknowledged)}`, 'none', ''],
      [
        "the same: the proxy's errors, and its longest pause",
        `${books.errors.length}, ${inSeconds(books.pauseMs)}`,
        'no error',
        '2 s',
      ],
    ];
  });
}

function promote(site: Site, standby: Standby): Promise<string> {
  return site.run('promote', '--node', addressOf(standby));
}

/** A standby's connections close when it is promoted, so each attempt has a new one. */
async function takesWrite(port: number): Promise<true | null> {
  const client = await Client.connect({ host: HOST, port }).catch(() => null);
  const reply = await client?.command('SET', 'mark', 'promoted').catch(() => null);
  client?.close();
  return (reply && reply.type !== 'error') || null;
}

/** Each transfer also counts itself in the teller's key. Returns how many were acknowledged. */
async function transfer(
  client: Client,
  teller: number,
  books: { readonly isOpen: boolean; readonly errors: string[]; pauseMs: number },
): Promise<number> {
  const account = (): string => ACCOUNTS[Math.floor(ACCOUNTS.length * Math.random())];
  let count = 0;
  while (books.isOpen) {
    const startMs = performance.now();
    const replies = await Promise.all([
      client.command('MULTI'),
      client.command('DECRBY', account(), '7'),
      client.command('INCRBY', account(), '7'),
      client.command('INCR', `teller:${teller}`),
      client.command('EXEC'),
    ]).catch((error: Error) => void books.errors.push(error.message));
    if (replies === undefined) break;
    books.pauseMs = Math.max(books.pauseMs, performance.now() - startMs);
    const failure = [...replies, ...itemsOf(replies[4])].find((reply) => reply.type === 'error');
    if (failure === undefined) count++;
    else books.errors.push(failure.text);
  }
  return count;
}
