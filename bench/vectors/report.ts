/** The tables of the vector bench. */

import { formatTable } from '../table.ts';
import type { DataSet } from './data.ts';

export function whole(value: number): string {
  return Number.isFinite(value) ? Math.round(value).toLocaleString('en') : '';
}

export function report(title: string, data: DataSet, rows: readonly (readonly string[])[]): void {
  process.stdout.write(
    `\n${title}: ${data.name}, ${whole(data.size)} x ${data.dimensions}\n\n${formatTable(rows)}\n`,
  );
}
