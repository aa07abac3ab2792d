/** Dictionaries of suggestions. The model scores every suggestion for each prefix. Its texts are ASCII. */
import { type Draws, type Family, read, write } from '../command.ts';
import type { Database } from '../database.ts';
import { type Expected, numeral } from '../reply.ts';
import type { Arguments } from '../syntax.ts';

interface Suggestion {
  readonly weight: number;
  readonly payload: string | null;
}

declare module '../database.ts' {
  interface Contents {
    trietype0: ReadonlyMap<string, Suggestion>;
  }
}

const LETTERS = ['a', 'a', 'b', 'c', 'A'];
const DEFAULT_COUNT = 5;
const RANGE_MAX = '1024';

export const SUGGESTIONS: Family = {
  name: 'suggestions',
  type: 'trietype0',
  slots: {
    text: drawText,
    prefix: (draws) => drawText(draws).slice(0, draws.random.below(4)),
    weight: ({ random }) => `${random.pick([1, 1, random.between(-4, 40) / 2])}`,
  },
  dump: ({ key }) => [['FT.SUGRANGE', key, '', RANGE_MAX]],
  commands: [
    write('FT.SUGADD key text weight [INCR] [PAYLOAD value]', add, 'newest'),
    write('FT.SUGDEL key text', remove, 'newest'),
    read('FT.SUGLEN key', (args, db) => dictionaryOf(args, db).size, 'newest'),
    read('FT.SUGGET key prefix [FUZZY] [MAX count] [WITHSCORES] [WITHPAYLOADS] [TRIM]', complete, 'newest'),
    read('FT.SUGRANGE key prefix count', range, 'newest'),
  ],
};

function drawText({ random, stored, membersMax }: Draws): string {
  if (stored?.type === 'trietype0' && random.chance(300)) return random.pick([...stored.content.keys()]);
  return Array.from({ length: random.between(1, membersMax > 12 ? 6 : 3) }, () => random.pick(LETTERS)).join(
    '',
  );
}

function dictionaryOf(args: Arguments, db: Database): ReadonlyMap<string, Suggestion> {
  return db.get(args.one('key'), 'trietype0') ?? new Map();
}

function add(args: Arguments, db: Database): Expected {
  const [content, text] = [new Map(dictionaryOf(args, db)), args.one('text')];
  const old = content.get(text);
  const weight = args.number('weight') + (args.has('INCR') ? (old?.weight ?? 0) : 0);
  content.set(text, { weight, payload: args.optional('value') || (old?.payload ?? null) });
  db.put(args.one('key'), { type: 'trietype0', content });
  return content.size;
}

function remove(args: Arguments, db: Database): Expected {
  const content = new Map(dictionaryOf(args, db));
  if (!content.delete(args.one('text'))) return 0;
  if (content.size === 0) db.delete(args.one('key'));
  else db.put(args.one('key'), { type: 'trietype0', content });
  return 1;
}

function complete(args: Arguments, db: Database): Expected {
  const prefix = args.one('prefix').toLowerCase();
  const scored = sorted(dictionaryOf(args, db)).flatMap(([text, { weight, payload }]) => {
    const edits = editsToPrefix(prefix, text.toLowerCase());
    if (edits > Number(args.has('FUZZY'))) return [];
    const worth = Math.fround((text === prefix ? 2 ** 31 : weight) * Math.exp(-2 * edits));
    return {
      text,
      payload,
      score: Math.fround(worth / Math.sqrt(1 + Math.abs(text.length - prefix.length))),
    };
  });
  const best = scored
    .sort((one, other) => other.score - one.score)
    .slice(0, args.number('count', DEFAULT_COUNT));
  return best
    .filter(({ score }) => !args.has('TRIM') || best[0].score <= 0 || score >= best[0].score / 10)
    .flatMap(({ text, score, payload }) => [
      text,
      ...(args.has('WITHSCORES') ? [numeral(score)] : []),
      ...(args.has('WITHPAYLOADS') ? [payload] : []),
    ]);
}

function range(args: Arguments, db: Database): Expected {
  return sorted(dictionaryOf(args, db))
    .filter(([text]) => placeOf(text) > placeOf(args.one('prefix')))
    .slice(0, args.number('count'))
    .flatMap(([text, { weight, payload }]) => [text, numeral(weight), payload]);
}

/** The fewest edits that turn some beginning of the text into the prefix. */
function editsToPrefix(prefix: string, text: string): number {
  let row = Array.from({ length: text.length + 1 }, (_none, at) => at);
  for (const letter of prefix) {
    const next = [row[0] + 1];
    for (let at = 0; at < text.length; at++)
      next.push(Math.min(row[at] + Number(text[at] !== letter), row[at + 1] + 1, next[at] + 1));
    row = next;
  }
  return Math.min(...row);
}

function sorted(dictionary: ReadonlyMap<string, Suggestion>): [string, Suggestion][] {
  return [...dictionary].sort(([one], [other]) => (placeOf(one) < placeOf(other) ? -1 : 1));
}

/** Texts sort without their letter case, and among equals the one in lower case comes first. */
function placeOf(text: string): string {
  return `${text.toLowerCase()} ${text === text.toLowerCase() ? '' : text}`;
}
