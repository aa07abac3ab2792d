/**
 * Finds the files of an `appendonlydir`. Its manifest has a line for each, of pairs of a name and a value:
 *
 *     file appendonly.aof.2.base.rdb seq 2 type b
 *     file appendonly.aof.2.incr.aof seq 2 type i
 *
 * The data is the base (b), and then the increments (i) in their order. A rewrite has replaced the history (h).
 */

import { createReadStream } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { splitWords } from '../../../client/split_words.ts';

const SUFFIX = '.manifest';
const PART_SUFFIX = /\.\d+\.(base\.rdb|base\.aof|incr\.aof)$/;

/** How a single append-only file begins. One that merely lists commands has no SELECT. */
const AOF_HEAD =
  /^(REDIS\d|VALKEY\d|#TS:|\*2\r\n\$6\r\nSELECT\r|\*1\r\n\$5\r\nMULTI\r|\*3\r\n\$8\r\nFUNCTION\r)/;
const HEAD_BYTES = 32;

/** The files in order, if the path is a directory, a manifest or one append-only file. @throws Error */
export async function appendOnlyFiles(path: string): Promise<string[] | null> {
  const found = await stat(path).catch(() => null);
  if (found?.isDirectory()) return await listedFiles(await manifestIn(path));
  if (!found?.isFile()) return null;
  if (path.endsWith(SUFFIX)) return await listedFiles(path);
  if (!path.endsWith('.aof')) return null;
  const head = await buffer(createReadStream(path, { end: HEAD_BYTES }));
  return isPartName(path) || AOF_HEAD.test(head.toString('latin1')) ? [path] : null;
}

async function listedFiles(manifest: string): Promise<string[]> {
  return parseManifest(await readFile(manifest, 'utf8')).map((name) => join(dirname(manifest), name));
}

/** Whether Redis gives such names to the files of an `appendonlydir`. */
export function isPartName(path: string): boolean {
  return PART_SUFFIX.test(path);
}

/** Whether a manifest beside this file shows that no other has data. */
export async function isOnlyPart(path: string): Promise<boolean> {
  if (!isPartName(path)) return false;
  try {
    const files = await listedFiles(path.replace(PART_SUFFIX, SUFFIX));
    for (const other of files.slice(1)) if ((await stat(other)).size > 0) return false;
    return basename(files[0]) === basename(path);
  } catch {
    return false;
  }
}

/** @throws Error */
export function parseManifest(text: string): string[] {
  const names: Record<string, string[]> = { b: [], i: [], h: [] };
  for (const [at, line] of text.split('\n').entries()) {
    if (/^\s*(#|$)/.test(line)) continue;
    const split = splitWords(Buffer.from(line));
    const words = split.ok ? split.value.map(String) : [];
    const [name, type] = ['file', 'type'].map(
      (field) => words.find((_word, place) => place % 2 === 1 && words[place - 1] === field) ?? '',
    );
    if (name === '' || name !== basename(name) || !Object.hasOwn(names, type))
      throw new Error(`line ${at + 1} of the manifest is not like 'file NAME seq 1 type b'`);
    names[type].push(name);
  }
  if (names.b.length > 1) throw new Error('the manifest lists several base files');
  if (names.b.length + names.i.length === 0) throw new Error('the manifest lists no file');
  return [...names.b, ...names.i];
}

async function manifestIn(directory: string): Promise<string> {
  const names = (await readdir(directory)).filter(
    (name) => name.endsWith(SUFFIX) && !name.startsWith('temp-'),
  );
  if (names.length === 1) return join(directory, names[0]);
  throw new Error(
    names.length === 0
      ? "it is a directory without a manifest: name a file, or Redis' appendonlydir"
      : `it has several manifests: name one of ${names.join(', ')}`,
  );
}
