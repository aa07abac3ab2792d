/** A user with all commands but only some keys. */
import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';
import { ShardRig } from '../shards/rig.ts';

function clientsOf(rules: string) {
  const rig = new ShardRig(1);
  const [admin, restricted] = [rig.client(), rig.client()];
  admin.ask(`ACL SETUSER some on nopass +@all ${rules}`);
  expect(restricted.ask('AUTH some any')).toBe('OK');
  return { admin, restricted };
}

const RULES = ['~own:*', '~* bucket:own', '%W~*'];

it.each(RULES)('with %s it may run no subcommand of BACKUP', (rules) => {
  const { restricted } = clientsOf(rules);
  const all = COMMAND_TABLE.find(utf8('BACKUP'))?.subcommands?.all ?? [];
  const lines = all.map(({ verb, args: [least] }) => verb + ' 1'.repeat(least));
  expect(lines).toContain('BACKUP FORGET');
  for (const line of [...lines, 'BACKUP FORGET name'])
    expect(`${restricted.ask(line)}`, line).toContain('NOPERM');
});

it.each(RULES)('with %s it finds no key in the slow log', (rules) => {
  const { admin, restricted } = clientsOf(rules);
  admin.pipeline('CONFIG SET slowlog-log-slower-than 0');
  admin.ask('SET secret 1');
  const wordsFor = (client: typeof admin) => client.ask('SLOWLOG GET').map((entry: unknown[]) => entry[3]);
  expect(wordsFor(admin)).toContainEqual(['SET', 'secret']);
  expect(wordsFor(restricted)).toContainEqual(['SET']);
  expect(`${wordsFor(restricted)}`).not.toContain('secret');
});
