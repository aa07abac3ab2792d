/** The cursors of FT.AGGREGATE, whose pages together must be the answer without a cursor. */

import { inAnyOrder, Refusal, type Reply } from '../../../model/reply.ts';
import type { Words } from '../../../model/syntax.ts';
import { isQuiet } from '../helpers/conditions.ts';
import { times } from '../helpers/lists.ts';
import { preferring, SCRATCH, type Talk, type Topic, talk } from '../talk.ts';

const INDEX = 'rows';
const DATABASE = SCRATCH + 3;
const STEPS = {
  PLAIN: 'LOAD 1 @n',
  SORTED: 'LOAD 1 @n SORTBY 2 @n DESC MAX 1000',
  GROUPED: 'APPLY floor(@n/2) AS half GROUPBY 1 @half REDUCE SUM 1 @n AS sum SORTBY 2 @half ASC MAX 1000',
};

export const ROW_CURSORS: Topic = {
  name: 'row cursors',
  slots: { documents: ['1', '4', '9', '30'], page: ['1', '2', '4', '7'] },
  rows: preferring(
    { nodes: 3, splits: [8000] },
    talk('AGGREGATE documents page (PLAIN|SORTED|GROUPED) [WRITE|DROPPED|DEL]', readPages, ['node', 'proxy']),
  ),
};

/** Each page comes from another node. A cursor that sorts keeps its first instant, and does without its held rows if the users change. */
function readPages(first: Talk): void {
  if (!isQuiet(first)) return;
  const [t, { args, state }] = [first.aside(DATABASE), first];
  const keys = times(args.number('documents'), (at) => `row${at}`);
  const sort = first.words[3] as keyof typeof STEPS;
  const aggregate = ['FT.AGGREGATE', INDEX, '*', ...STEPS[sort].split(' ')];
  t.expect('OK', ['FT.CREATE', INDEX, 'PREFIX', '1', 'row', 'SCHEMA', 'n', 'NUMERIC', 'SORTABLE']);
  t.askAll(keys.map((key, at) => ['HSET', key, 'n', `${at}`]));
  const all = rowsOf(t.ask(aggregate));
  t.compare(all.length, sort === 'GROUPED' ? Math.ceil(keys.length / 2) : keys.length);
  const rows: Words[] = [];
  const members = state.world.inService();
  let reply = t.ask([...aggregate, 'WITHCURSOR', 'COUNT', args.one('page')]);
  if (args.has('WRITE')) t.expect(1, ['HSET', 'row made since', 'n', '1']);
  if (args.has('DROPPED'))
    t.askAll([
      ['ACL', 'SETUSER', 'rower'],
      ['ACL', 'DELUSER', 'rower'],
    ]);
  for (let turn = 0; ; turn++) {
    if (!Array.isArray(reply) || rowsOf(reply[0]).length > args.number('page'))
      t.fail(`got the page ${reply}`);
    const [page, cursor] = reply as readonly Reply[];
    rows.push(...rowsOf(page));
    if (cursor === 0) break;
    const other = t.as(`pager@${members[turn % members.length].id}`).aside(DATABASE);
    if (args.has('DEL')) {
      other.expect('OK', ['FT.CURSOR', 'DEL', INDEX, `${cursor}`]);
      other.expect(new Refusal('not found'), ['FT.CURSOR', 'READ', INDEX, `${cursor}`]);
      break;
    }
    reply = other.ask(['FT.CURSOR', 'READ', INDEX, `${cursor}`]);
  }
  if (!args.has('DEL')) t.compare(rows.flat(), sort === 'PLAIN' ? inAnyOrder(all) : all.flat());
  t.expect('OK', ['FT.DROPINDEX', INDEX]);
  t.ask(['DEL', 'row made since', ...keys]);
}

function rowsOf(page: Reply): readonly Words[] {
  return Array.isArray(page) ? page.slice(1) : [];
}
