import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './consumer.ts';

/** The code blocks of a page, in order. */
export function blocksOf(page: string): string[] {
  const text = readFileSync(join(ROOT, 'docs', page), 'utf8');
  return [...text.matchAll(/^```\w*\n(.*?)^```$/gms)].map(([, block]) => block);
}
