/** No error repeats a password, however the line around it was damaged. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parseAddress } from '../../src/base/address.ts';
import { configure } from '../../src/cli/config.ts';
import { scratchFolder } from '../scratch_folder.ts';
import { ShardRig } from '../shards/rig.ts';

const SECRET = 'hunter2';
const LINES = [
  ['ACL', 'SETUSER', 'app', 'on', '~*', `>${SECRET}`, '&*', '+@all'],
  ['ACL', 'SETUSER', 'app', '+@all', `>${SECRET}`, 'on'],
  ['AUTH', 'app', SECRET],
  ['HELLO', '3', 'AUTH', 'app', SECRET],
];

/** The line with the blank in each one of its gaps, and in all gaps from each one on. */
function joinedBy(blank: string, words: readonly string[]): string[][] {
  return words.slice(1).flatMap((_word, at) => [
    [...words.slice(0, at), words.slice(at, at + 2).join(blank), ...words.slice(at + 2)],
    [...words.slice(0, at), words.slice(at).join(blank)],
  ]);
}

it.each([
  ['no-break spaces', '\u00a0'],
  ['narrow no-break spaces', '\u202f'],
  ['ideographic spaces', '\u3000'],
])('%s between words are refused without the password, as text and as RESP', (_name, blank) => {
  const rig = new ShardRig(1);
  for (const line of LINES) {
    for (const words of joinedBy(blank, line)) {
      const replies = [rig.client().ask(words), rig.connect(1).askUntilAnswered(`${words.join(' ')}\r\n`)];
      for (const reply of replies) {
        expect(reply, words.join(' ')).toMatch(/^-/);
        expect(reply).not.toContain(SECRET);
        if (line[0] === 'ACL') expect(reply).toMatch(/other blanks/);
      }
    }
  }
  expect(rig.client().ask('ACL USERS')).toEqual(['default']);
});

it.each([
  [[`ACL SETUSER app on >${SECRET}`]],
  [[`ACL,SETUSER,app,on,>${SECRET}`]],
  [[`AUTH;${SECRET}`]],
  [[`>${SECRET}`, '~*']],
  [['ACL', 'SETUSER', 'app', `+@all>${SECRET}`]],
  [['ACL', 'SETUSER', 'app', `(~* >${SECRET})`]],
  [['HELLO', '3', `AUTH app ${SECRET}`]],
])('the error for %j does not repeat the password', (words) => {
  expect(new ShardRig(1).client().ask(words)).toMatch(new RegExp(`^-(?!.*${SECRET})`));
});

it('a password may contain a no-break space', () => {
  const client = new ShardRig(1).client();
  expect(client.ask(['ACL', 'SETUSER', 'app', 'on', '>two\u00a0words'])).toBe('OK');
  expect(client.ask(['AUTH', 'app', 'two\u00a0words'])).toBe('OK');
});

it('the error for a URL in place of an address hides its login', () => {
  for (const text of [`redis://app:${SECRET}@db:9001`, `:${SECRET}@db:9001`, `redis://:a@${SECRET}@db`])
    expect(parseAddress(text)).toEqual({ ok: false, why: expect.not.stringContaining(SECRET) });
});

it("the error for Redis' configuration in place of ours names the line, and quotes none", () => {
  const directory = scratchFolder();
  const config = join(directory, 'redis.conf');
  writeFileSync(config, `port 6379\nrequirepass ${SECRET}\n`);
  const spec = { name: 'node', summary: '', usage: '', positionals: [], options: {} };
  expect(() => configure(spec, { values: { config }, given: [] }, {})).toThrow(
    new RegExp(`^(?!.*${SECRET}).*redis.conf, line 1`, 's'),
  );
});

it('the administrator of deploy/users.txt may publish and subscribe', () => {
  const client = new ShardRig(1).client();
  const [admin] = readFileSync('deploy/users.txt', 'utf8').split('\n');
  expect(client.pipeline(`${admin} >${SECRET}`, `AUTH admin ${SECRET}`)).toEqual(['OK', 'OK']);
  expect(client.pipeline('PUBLISH news hello', 'PSUBSCRIBE *')).toEqual([0, ['psubscribe', '*', 1]]);
});
