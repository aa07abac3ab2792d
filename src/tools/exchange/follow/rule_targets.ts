/** A write to a time series also changes the targets of its compaction rules, which Redis' stream does not name. */

import { itemsOf } from '../../../protocol/kind_exchange.ts';
import type { Link } from '../export_run.ts';
import { bulkOf } from '../record.ts';
import { upper } from './translate.ts';

export function writesSeries([verb]: readonly Buffer[]): boolean {
  return verb !== undefined && upper(verb).startsWith('TS.');
}

/** A key that is no series by now has none. */
export async function ruleTargetsOf(redis: Link, series: readonly Buffer[]): Promise<Buffer[]> {
  if (series.length === 0) return [];
  const infos = await redis.send(series.map((key) => ['TS.INFO', key]));
  return infos.flatMap((info) => {
    const items = info.type === 'array' ? itemsOf(info) : [];
    const at = items.findIndex((item, place) => place % 2 === 0 && 'text' in item && item.text === 'rules');
    return at < 0 ? [] : itemsOf(items[at + 1]).flatMap((rule) => bulkOf(itemsOf(rule)[0]) ?? []);
  });
}
