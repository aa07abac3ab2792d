/**
 * Every command of the table meets every way to a node, with the largest and most awkward inputs that `inputs.ts` finds. The
 * nodes must live, keep their turns short and their memory small, and give the same answer or one of `refusals.ts`.
 *
 * For some commands only: `npm run unit -- test/pairs -t 'ZUNION|TS\.'`.
 */
import { readFileSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { afterAll, expect, it } from 'vitest';
import { limitMs } from '../long.ts';
import { countedBundle } from './counted_bundle.ts';

const file = await countedBundle(fileURLToPath(new URL('meeting.ts', import.meta.url)));
const { ROWS, REFUSALS, meet, close }: typeof import('./meeting.ts') = await import(file);

afterAll(() => {
  close();
  rmSync(file);
});

it.each(ROWS.map((row) => [row.verb, row] as const))(
  '%s is bounded, and the same by every way',
  (_verb, row) => expect(meet(row).join('\n')).toBe(''),
  limitMs(120_000),
);

it('the manual states each refusal', () => {
  const pageOf = (name: string): string =>
    readFileSync(new URL(`../../docs/${name}`, import.meta.url), 'utf8');
  expect(REFUSALS.filter(({ page, quote }) => !pageOf(page).includes(quote))).toEqual([]);
});
