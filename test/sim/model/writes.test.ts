/** Commands that leave a value as it was. Some still count as writes, which WATCH and the feed show. */
import { expect, it } from 'vitest';
import { Draft, TIMELESS } from '../../../sim/database/model/database.ts';
import { execute } from '../../../sim/database/model/execute.ts';
import { ErrorReply, matches } from '../../../sim/database/model/reply.ts';

const VALUE = ['SET k a'];
const ONE_ID = ['XADD k 1-1 f v', 'XCFGSET k IDMP-MAXSIZE 1', 'XIDMPRECORD k p a 1-2'];

it.each([
  ['BITFIELD k SET u8 0 97', 0, VALUE],
  ['BITFIELD k SET u8 0 1 SET u8 0 97', 1, VALUE],
  ['XIDMPRECORD k p a 1-2', 0, ONE_ID],
  ['XIDMPRECORD k p b 1-1', 1, ONE_ID],
])('the model takes %s for %i writes', (command, writes, earlier) => {
  const first = new Draft(new Map(), TIMELESS);
  for (const line of earlier) execute({ database: 1, action: line.split(' ') }, first, 'one');
  const draft = new Draft(first.records(), TIMELESS);
  expect(execute({ database: 1, action: command.split(' ') }, draft, 'one')).not.toHaveProperty('phrase');
  expect(draft.changes.size).toBe(writes);
});

it.each([
  ['no such key', true],
  ['WRONGTYPE', false],
])('a transaction that renames a missing key may fail with "%s": %s', (reason, isRight) => {
  const answer = execute(
    { database: 1, action: { multi: [['RENAME', 'a', 'b']] } },
    new Draft(new Map(), TIMELESS),
    'one',
  );
  expect(matches(answer, new ErrorReply(`EXECABORT command 1 of the transaction failed: ${reason}`))).toBe(
    isRight,
  );
});
