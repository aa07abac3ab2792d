/** Compares ACL categories with those recorded from Redis, and checks that stored rules keep their meaning. */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { SimRandom } from '../../sim/env/random.ts';
import { allows, leafCommands } from '../../src/access/command_rules.ts';
import {
  applyRules,
  changeUser,
  parseUsers,
  ruleProblem,
  shownUser,
  type User,
} from '../../src/access/user.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';
import { command } from '../redis/transcript.ts';
import { ServerRig } from '../server/rig.ts';

type Categories = ReadonlyMap<string, readonly string[]>;

function recorded(path: string): Categories {
  const lines = readFileSync(new URL(path, import.meta.url), 'utf8')
    .trim()
    .split('\n')
    .slice(2);
  return new Map(lines.map((line) => line.split(' ')).map(([name, ...categories]) => [name, categories]));
}

const REDIS = recorded('../redis/categories.txt');
const FORMER = recorded('former_categories.txt');
const LEAVES = leafCommands(COMMAND_TABLE);
const TODAY: Categories = new Map(LEAVES.map(({ name, categories }) => [name, categories]));
const EARLIER_LEAVES = LEAVES.filter(({ name }) => FORMER.has(name));

/** Evaluates rules: the last one that names the command decides. */
function judge(rules: readonly string[], table: Categories, name: string, argument?: string): boolean {
  const categories = ['all', ...(table.get(name) ?? [])].map((category) => `@${category}`);
  const names = [name, name.split('|')[0], `${name}|${argument}`, ...categories];
  return rules.findLast((rule) => names.includes(rule.slice(1)))?.[0] === '+';
}

function drawRules(random: SimRandom, more: readonly string[] = []): string[] {
  const categories = '@all @fast @slow @connection @keyspace @admin @dangerous @read @write @scripting'.split(
    ' ',
  );
  const pools = [categories, categories, [...FORMER.keys()], ['client', 'acl', 'set', 'command', ...more]];
  return Array.from(
    { length: random.between(0, 6) },
    () => random.pick(['+', '-']) + random.pick(random.pick(pools)),
  );
}

function talker() {
  const rig = new ServerRig(1);
  const client = rig.connect(rig.leader());
  return (line: string) => client.askUntilAnswered(command(line)).replaceAll('\r\n', ' ').trim();
}

/** Returns a client logged in as a user who has these rules and access to all keys. */
function userWith(rules: string) {
  const say = talker();
  expect([say(`ACL SETUSER ann on nopass ~* ${rules}`), say('AUTH ann x')]).toEqual(['+OK', '+OK']);
  return (...lines: string[]) => lines.filter((line) => !say(line).startsWith('-NOPERM'));
}

describe('an ACL category', () => {
  it('contains the same commands as in Redis', () => {
    const shared = [...COMMAND_TABLE.all, ...LEAVES].filter(({ name }) => REDIS.has(name));
    expect(shared.length).toBeGreaterThan(100);
    expect(shared.map(({ name, categories }) => [name, ...categories.toSorted()])).toEqual(
      shared.map(({ name }) => [name, ...(REDIS.get(name) ?? []).toSorted()]),
    );
  });

  it('grants its commands, in scripts too', () => {
    const inScript = (words: string) => `EVAL \`return redis.call(${words})\` 0`;
    const [mget, set] = [inScript("'mget', 'a'"), inScript("'set', 'a', 1")];
    expect(
      userWith('+@fast +eval')('SET a 1', 'SETX a VALUE 1', 'SCRIPT FLUSH', 'MGET a', mget, set),
    ).toEqual(['MGET a', mget]);
  });
});

describe('a stored user', () => {
  const allowed = ({ commands }: User) =>
    EARLIER_LEAVES.filter((leaf) => allows(commands, leaf)).map(({ name }) => name);

  it('keeps the rights that commit 86155f7 gave it, also after a change or after being listed and recreated', () => {
    const random = new SimRandom('stored');
    for (let round = 0; round < 500; round++) {
      const stored = applyRules('ann', drawRules(random));
      const changed = changeUser('ann', ['on', '~a'], COMMAND_TABLE, stored);
      const copied = changeUser('bob', shownUser(stored, COMMAND_TABLE).commands, COMMAND_TABLE);
      const rights = EARLIER_LEAVES.map(({ name }) => name)
        .filter((name) => judge(stored.commands, FORMER, name))
        .sort();
      for (const user of [stored, changed, copied])
        expect(allowed(user).sort(), String(stored.commands)).toEqual(rights);
    }
  });

  it('may have a rule about a removed command, or the long form of a ban on a subcommand', () => {
    const stored = parseUsers('user ann on nopass ~* -@all +group +get -command +command|* -command|docs');
    const changed = changeUser('ann', ['+set'], COMMAND_TABLE, stored.get('ann'));
    expect(changed.commands.join(' ')).toBe('-@all +group +get +command -command|docs +set');
    expect(allowed(changed).sort()).toEqual(['command', 'get', 'set']);
  });

  it('has the rights that its rules grant', () => {
    const random = new SimRandom('meant');
    for (let round = 0; round < 500; round++) {
      const steps = [1, 2, 3].map(() => drawRules(random, ['command|docs', 'command|docs', 'command|info']));
      const meant = steps.flat();
      const { commands } = steps.reduce(
        (user, rules) => changeUser('ann', rules, COMMAND_TABLE, user),
        applyRules('ann', []),
      );
      const wrong = EARLIER_LEAVES.filter((leaf) => {
        const { name } = leaf;
        return (name === 'command' ? [undefined, 'docs', 'info'] : [undefined]).some((word) => {
          return allows(commands, leaf, word) !== judge(meant, TODAY, name, word);
        });
      });
      expect(
        wrong.map(({ name }) => name),
        meant.join(' '),
      ).toEqual([]);
    }
  });
});

describe('ACL SETUSER', () => {
  it('accepts the name of every Redis command and category', () => {
    const names = [...REDIS].flatMap(([name, categories]) => [name, ...categories.map((one) => `@${one}`)]);
    expect([...new Set(names)].filter((name) => ruleProblem(`-${name}`, COMMAND_TABLE) !== null)).toEqual([]);
  });

  it.each([
    '+@all -debug -shutdown',
    '-@all +@fast',
    '-@all +@read +@connection -@dangerous +cluster',
    '-@all +@read +select|1 -sort_ro +config|get -keys',
    '+@all -@admin +debug|sleep -client|pause +json.get',
  ])('keeps %s unchanged', (rules) => {
    const say = talker();
    expect(say(`ACL SETUSER ann on sanitize-payload ~* resetchannels &a* ${rules}`)).toBe('+OK');
    expect(say('ACL SETUSER ann off')).toBe('+OK');
    expect(say('ACL LIST')).toContain(`user ann off ~* resetchannels &a* allbuckets ${rules} $`);
    expect(say('ACL GETUSER ann')).toContain(`$${rules.length} ${rules} $`);
  });

  it('obeys rules about one database, and about a subcommand of COMMAND', () => {
    const lines = ['SELECT 0', 'SELECT 1', 'USE db1', 'COMMAND', 'COMMAND docs get', 'COMMAND COUNT'];
    expect(userWith('+select|1 +command|docs')(...lines)).toEqual(['SELECT 1', 'COMMAND docs get']);
    expect(userWith('+command -COMMAND|DOCS')(...lines)).toEqual(['COMMAND', 'COMMAND COUNT']);
  });

  it('names the word that it refuses, unless that may be a password', () => {
    const say = talker();
    for (const word of ['+gett', '-@fats', '+client|nothing', '-select|1', 'allkey', '%X~a', '(~a +get)'])
      expect(say(`ACL SETUSER ann on \`${word}\``)).toContain(
        `-ERR Error in ACL SETUSER modifier '${word}': `,
      );
    for (const word of ['<secret', '#secret', 'secret'])
      expect(say(`ACL SETUSER ann on ${word}`)).toMatch(
        /^-ERR Error in ACL SETUSER modifier 2: (?!.*secret)/,
      );
  });
});
