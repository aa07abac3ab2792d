/** Undoes a FLUSHALL, and the deletion of a prefix, while writers go on writing to the deleted keys. Then it reads every key. */

import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { Client } from '../../src/client/client.ts';
import { itemsOf, textOf } from '../../src/display/replies.ts';
import { Pipe } from '../move/programs.ts';
import { addressOf, perSecond, type Row, Site, type Sizes, timed } from './site.ts';

const WRITERS = 4;
const WRITER_PAUSE_MS = 5;
const TOGETHER = 1000;
const VALUE = 'v'.repeat(100);
/** The backup makes a moment each second. */
const MOMENT_MS = 2000;

export async function* measureUndo({ keys }: Sizes): AsyncIterable<Row> {
  for (const accident of ['FLUSHALL', 'a deleted prefix'] as const)
    yield await Site.with(async (site): Promise<Row> => {
      const primary = await site.primary(3);
      const history = join(site.directory, 'history');
      await site.backup(primary, history);
      const names = Array.from({ length: keys }, (_none, at) => `lost:${at}`);
      const batches = Array.from({ length: Math.ceil(keys / TOGETHER) }, (_none, at) =>
        names.slice(at * TOGETHER, (at + 1) * TOGETHER),
      );
      const pipe = new Pipe(primary);
      for (const batch of batches) await pipe.send(batch.map((key) => ['SET', key, VALUE]));
      await pipe.end();
      await pause(MOMENT_MS);
      const before = new Date().toISOString();
      const client = await site.connect(primary.ports[0]);
      if (accident === 'FLUSHALL') await client.command('FLUSHALL');
      else for (const batch of batches) await client.command('DEL', ...batch);

      const after = new Date(Date.now() + 1).toISOString();
      const written = new Map<string, string>();
      const stop = new AbortController();
      site.onEnd(() => stop.abort());
      const writers = Array.from({ length: WRITERS }, async (_none, writer) => {
        const own = names.filter((_name, at) => at % WRITERS === writer);
        await overwrite(await site.connect(primary.ports[0]), own, written, stop.signal);
      });
      const filter = accident === 'FLUSHALL' ? [] : ['--until', after, '--prefix', 'lost:'];
      const ms = await timed(() =>
        site.run('undo', history, '--at', before, '--node', addressOf(primary), ...filter),
      ).finally(() => {
        stop.abort();
        return Promise.all(writers);
      });

      const wrong = { missing: 0, rolledBack: 0 };
      for (const batch of batches)
        for (const [at, reply] of itemsOf(await client.command('MGET', ...batch)).entries()) {
          const newer = written.get(batch[at]);
          if (textOf(reply) !== (newer ?? VALUE)) wrong[newer === undefined ? 'missing' : 'rolledBack']++;
        }
      return [
        `undo of ${accident}, ${keys.toLocaleString('en-US')} keys: rate, keys missing, newer writes lost`,
        `${perSecond(keys, ms)}, ${wrong.missing}, ${wrong.rolledBack} of ${written.size}`,
        'none lost',
        '',
      ];
    });
}

async function overwrite(
  client: Client,
  keys: readonly string[],
  written: Map<string, string>,
  stop: AbortSignal,
): Promise<void> {
  for (let count = 0; !stop.aborted; await pause(WRITER_PAUSE_MS)) {
    const [key, value] = [keys[Math.floor(keys.length * Math.random())], `newer ${count++}`];
    await client.set(key, value);
    written.set(key, value);
  }
}
