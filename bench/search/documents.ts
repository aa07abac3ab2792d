/** Adds, searches, replaces and deletes documents of 40 words, beside FTS5 and perhaps beside another checkout. */

import { join } from 'node:path';
import seedrandom from 'seedrandom';
import { DEFAULT_STOP_WORDS } from '../../src/kinds/search/define/text.ts';
import { ProcessCluster } from '../../test/process/cluster.ts';
import type { Words } from '../costs/connection.ts';
import { type Fts5, withFts5 } from './fts5.ts';
import { inTurns, type Node, type Row, withNode } from './node.ts';

const WORDS = 40;
const QUERIES = 200;

interface Sides {
  readonly nodes: readonly Node[];
  readonly fts5: Fts5;
}

/** @param against Another checkout, which is built. */
export function documents(sentences: readonly string[], python: string, against?: string): Promise<Row[]> {
  const { program } = ProcessCluster;
  return withFts5(python, (fts5) =>
    withNode((node) => {
      if (against === undefined) return measure({ nodes: [node], fts5 }, sentences);
      ProcessCluster.program = [join(against, 'dist/src/cli/main.js')];
      return withNode((other) => measure({ nodes: [node, other], fts5 }, sentences));
    }),
  ).finally(() => {
    ProcessCluster.program = program;
  });
}

async function measure(sides: Sides, sentences: readonly string[]): Promise<Row[]> {
  const random = seedrandom('documents');
  const pick = <T>(items: readonly T[]): T => items[Math.floor(random() * items.length)];
  const newText = (): string => {
    const words: string[] = [];
    while (words.length < WORDS) words.push(...(pick(sentences).match(/[a-z]+/g) ?? []));
    return words.slice(0, WORDS).join(' ');
  };
  const texts = Array.from({ length: sentences.length / 2 }, newText);
  const someRows = (): number[] =>
    texts
      .map((_text, row) => [random(), row])
      .sort(([one], [other]) => one - other)
      .slice(0, 0.4 * texts.length)
      .map(([, row]) => row);
  for (const node of sides.nodes) await node.call('FT.CREATE documents PREFIX 1 document: SCHEMA text TEXT');
  const filling = texts.map((text, row) => [text, row]);
  const rows = await write(sides, 'add', filling, 'fill an empty index, for each document');
  for (const [what, queries] of queriesOver(texts, pick)) {
    const times = await inTurns(
      () => sides.fts5('search', queries),
      ...sides.nodes.map(
        (node) => () => node.time(queries.map((query) => ['FT.SEARCH', 'documents', query])),
      ),
    );
    rows.push(...rowsOf(`the ten best for ${what}`, times));
  }
  const added = texts.map((_text, row) => [newText(), texts.length + row]);
  rows.push(...(await write(sides, 'add', added.slice(0, 0.4 * texts.length))));
  rows.push(
    ...(await write(
      sides,
      'replace',
      someRows().map((row) => [newText(), row]),
    )),
  );
  rows.push(
    ...(await write(
      sides,
      'delete',
      someRows().map((row) => [row]),
    )),
  );
  return rows;
}

/** A node's time includes the merges, flushes and compactions that its writes leave behind. */
async function write(
  { nodes, fts5 }: Sides,
  verb: 'add' | 'replace' | 'delete',
  items: readonly (readonly (string | number)[])[],
  what = `${verb} a document of ${WORDS} words`,
): Promise<Row[]> {
  const commands = items.map(
    (item): Words =>
      verb === 'delete'
        ? ['DEL', `document:${item[0]}`]
        : ['HSET', `document:${item[1]}`, 'text', `${item[0]}`],
  );
  const times = [await fts5(verb, items)];
  for (const node of nodes) times.push(await node.timeInPipelines(commands));
  return rowsOf(what, times);
}

/** Both sides read these queries alike. */
function queriesOver(texts: readonly string[], pick: <T>(items: readonly T[]) => T): [string, string[]][] {
  const isSought = (word: string): boolean => word.length > 3 && !DEFAULT_STOP_WORDS.includes(word);
  const counts = new Map<string, number>();
  for (const text of texts)
    for (const word of text.split(' ').filter(isSought)) counts.set(word, (counts.get(word) ?? 0) + 1);
  const words = [...counts].sort(([, one], [, other]) => other - one).map(([word]) => word);
  const [common, rare] = [words.slice(0, 20), words.slice(words.length / 2)];
  const pair = (): string => {
    const all = pick(texts).split(' ');
    const at = all.findIndex((word, place) => isSought(word) && isSought(all[place + 1] ?? ''));
    return at < 0 ? pair() : `${all[at]} ${all[at + 1]}`;
  };
  const kinds: [string, () => string][] = [
    ['a rare word', () => pick(rare)],
    ['a common word', () => pick(common)],
    ['two words', pair],
    ['a phrase', () => `"${pair()}"`],
    ['a prefix', () => `${pick(words).slice(0, 4)}*`],
  ];
  return kinds.map(([what, query]) => [what, Array.from({ length: QUERIES }, query)]);
}

function rowsOf(what: string, [fts5Us, us, otherUs]: readonly number[]): Row[] {
  const row: Row = [what, us, 'FTS5', fts5Us];
  return otherUs === undefined ? [row] : [row, [what, us, 'the other checkout', otherUs]];
}
