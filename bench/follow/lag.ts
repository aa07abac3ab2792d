/** A standby's lag under a steady load, seen from outside: from the acknowledgement of a write until the standby shows it. */

import { setTimeout as pause } from 'node:timers/promises';
import { percentile } from '../../sim/percentile.ts';
import { textOf } from '../../src/display/replies.ts';
import { startMinio } from '../../test/backup/s3_servers.ts';
import { PacedWrites } from '../paced_writes.ts';
import { isInstalled } from '../servers.ts';
import { addressOf, inSeconds, perSecond, type Row, Site, type Sizes } from './site.ts';

const SHARDS = [1, 4];
const PROBE_MS = 20;
const WARM_UP_MS = 2000;

export async function* measureLag(sizes: Sizes): AsyncIterable<Row> {
  for (const shards of SHARDS) yield [...(await lagOf(sizes, shards, null)), '2 s', '0.5 s'];
}

export async function* measureLagThroughS3(sizes: Sizes): AsyncIterable<Row> {
  if (!isInstalled('minio')) return;
  const minio = await startMinio();
  Object.assign(process.env, minio.env);
  try {
    for (const shards of SHARDS)
      yield [...(await lagOf(sizes, shards, `${minio.address}/${shards}`)), '5 s', '2 s'];
  } finally {
    await minio.stop();
  }
}

function lagOf({ rate, seconds }: Sizes, shards: number, history: string | null): Promise<[string, string]> {
  return Site.with(async (site) => {
    const primary = await site.primary(3, shards);
    if (history !== null) await site.backup(primary, history);
    const standby = await site.standby(primary, 1, history ?? addressOf(primary));
    const [writer, reader] = [await site.connect(primary.ports[0]), await site.connect(standby.ports[0])];
    const load = await PacedWrites.start(primary.ports[0], rate);
    site.onEnd(() => load.stop());
    await pause(WARM_UP_MS);

    const [acknowledgedAtMs, shownAtMs]: number[][] = [[], []];
    const [startMs, writtenBefore] = [performance.now(), load.latenciesMs.length];
    let reached = '';
    const probe = async (): Promise<void> => {
      for (; performance.now() < startMs + 1000 * seconds; await pause(PROBE_MS)) {
        await writer.set('probe', String(acknowledgedAtMs.length + 1));
        acknowledgedAtMs.push(performance.now());
      }
      reached = perSecond(load.latenciesMs.length - writtenBefore, performance.now() - startMs);
    };
    const watch = async (): Promise<true | null> => {
      const reply = await reader.command('GET', 'probe');
      const shown = reply.type === 'bulk' && reply.value !== null ? Number(textOf(reply)) : 0;
      while (shownAtMs.length < shown) shownAtMs.push(performance.now());
      return (reached !== '' && shownAtMs.length >= acknowledgedAtMs.length) || null;
    };
    await Promise.all([probe(), site.until(watch)]);

    const lagsMs = acknowledgedAtMs.map((atMs, at) => Math.max(0, shownAtMs[at] - atMs));
    const what = `${history === null ? 'from a cluster' : 'through S3'}${shards > 1 ? `, ${shards} shards` : ''}`;
    return [
      `lag ${what}, writes at ${reached}: median, p99, worst`,
      [0.5, 0.99, 1].map((share) => inSeconds(percentile(lagsMs, share))).join(', '),
    ];
  });
}
