/** What `COMMAND` tells of the model's commands. Cluster clients route by it. */

import { SimRandom } from '../../../../env/random.ts';
import { Generator } from '../../../model/generator.ts';
import { describe, groupsOf, inAnyOrder, type Reply } from '../../../model/reply.ts';
import { commandsIn } from '../../../model/request.ts';
import type { Words } from '../../../model/syntax.ts';
import { parse } from '../../../model/table.ts';
import { times } from '../helpers/lists.ts';
import { fieldsOf, SEEDS, satisfying, type Talk, type Topic, talk } from '../talk.ts';

const REQUESTS = 12;

type Info = readonly [
  name: string,
  arity: number,
  flags: readonly string[],
  first: number,
  last: number,
  step: number,
  categories: readonly string[],
];

export const COMMAND_REPORTS: Topic = {
  name: 'command reports',
  slots: { seed: SEEDS, category: ['hash', 'list', 'write', 'blocking'] },
  rows: [talk('COMMAND INFO seed', describeCommands), talk('COMMAND LIST category', listCategory)],
};

function describeCommands(first: Talk): void {
  const t = first.aside();
  const random = new SimRandom(t.args.one('seed'));
  const generator = new Generator({ random, latest: t.state.oracle.latest, without: ['only-in-script'] });
  const all = times(REQUESTS, () => commandsIn(generator.request('store').action).slice(0, 2)).flat();
  for (const words of all.filter((one) => parse(one).keys.length > 0)) {
    const { row, keys } = parse(words);
    const [infos, named, flagged, docs] = t.askAll([
      ['COMMAND', 'INFO', words[0]],
      ['COMMAND', 'GETKEYS', ...words],
      ['COMMAND', 'GETKEYSANDFLAGS', ...words],
      ['COMMAND', 'DOCS', words[0]],
    ]);
    const [[name, arity, flags, ...range]] = infos as unknown as readonly Info[];
    const problem = Object.entries({
      'its name': name.toUpperCase() === words[0],
      'its arity': arity < 0 ? words.length >= -arity : words.length === arity,
      'whether it writes': row.access === 'read' || !flags.includes('readonly'),
      'its keys': Array.isArray(named) && isSameSet(named, keys),
      'the places of its keys': wordsAt(words, range[0], range[1], range[2]).every((word) =>
        keys.includes(word),
      ),
      'the flags of its keys': Array.isArray(flagged) && `${flagged.map(([key]) => key)}` === `${named}`,
      'its summary': Array.isArray(docs) && groupsOf(docs, 2).some(([, own]) => fieldsOf(own).has('summary')),
    }).find(([, holds]) => !holds);
    if (problem) t.fail(`is wrong about ${problem[0]} for ${describe(words)}: ${describe([named, infos])}`);
  }
}

function listCategory(first: Talk): void {
  const t = first.aside();
  const category = t.args.one('category');
  const [names, count] = t.askAll([
    ['COMMAND', 'LIST', 'FILTERBY', 'ACLCAT', category],
    ['COMMAND', 'COUNT'],
  ]) as [string[], number];
  t.expect(inAnyOrder(names.map((name) => [name])), ['ACL', 'CAT', category]);
  t.expect(['get'], ['COMMAND', 'LIST', 'FILTERBY', 'PATTERN', 'GE?']);
  const hasCategory = (info: Reply): boolean => (info as unknown as Info)[6].includes(`@${category}`);
  t.expect(
    names.map(() => satisfying(`in @${category}`, hasCategory)),
    ['COMMAND', 'INFO', ...names],
  );
  const verbs = (t.ask(['COMMAND', 'LIST']) as string[]).filter((name) => !name.includes('|'));
  t.compare(verbs.length, count);
}

function wordsAt(words: Words, first: number, last: number, step: number): Words {
  const end = last < 0 ? words.length + last : last;
  return words.filter((_word, at) => first > 0 && at >= first && at <= end && (at - first) % step === 0);
}

function isSameSet(one: readonly Reply[], other: Words): boolean {
  return new Set(one).symmetricDifference(new Set(other)).size === 0;
}
