/** The corpus of the repository: one short scenario in each line. */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../root.ts';

export const CORPUS_FILE = join(ROOT, 'sim', 'explore', 'corpus.jsonl');

export function linesOfCorpus(text = readFileSync(CORPUS_FILE, 'utf8')): string[] {
  return text.split('\n').flatMap((line) => (line.trim() === '' ? [] : `${line.trim()}\n`));
}
