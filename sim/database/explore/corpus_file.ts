/** A corpus has one short scenario in each line. It is compressed if its name ends with `.gz`. */

import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { ROOT } from '../../root.ts';

export const CORPUS_FILE = join(ROOT, 'sim', 'database', 'explore', 'corpus.jsonl.gz');

export function isCompressed(file: string): boolean {
  return /\.gz$/i.test(file);
}

export function linesOfCorpus(text = gunzipSync(readFileSync(CORPUS_FILE)).toString()): string[] {
  return text.split('\n').flatMap((line) => (line.trim() === '' ? [] : `${line.trim()}\n`));
}

export function writeCorpus(file: string, lines: readonly string[]): void {
  const text = lines.join('');
  writeFileSync(`${file}.new`, isCompressed(file) ? gzipSync(text) : text);
  renameSync(`${file}.new`, file);
}
