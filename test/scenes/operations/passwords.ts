/** Changes a user's passwords by every kind of rule, and tries to log in after each change (docs/security.md). */

import { createHash } from 'node:crypto';
import { refused } from '../../../sim/database/spec/answer.ts';
import type { Caller } from '../../../sim/database/trials/cluster/caller.ts';
import type { ClusterRun } from '../../../sim/database/trials/cluster/cluster_run.ts';
import { clusterScene } from '../rigs/scene.ts';

export const FAILURE_MS = 250;
const PASSWORDS = ['one', 'Two', '#3'];
const CHANGES = 5;
const WRONG = refused('WRONGPASS');
/** Invalid rules, with a part of the error for each. A word that may be a password must not be repeated. */
const MISTAKES = [
  ['+nosuch', "'+nosuch': Unknown command"],
  ['+@nosuch', "'+@nosuch': Unknown command"],
  ['+client|nosuch', "'+client|nosuch': Unknown command"],
  ['-select|1', "'-select|1': Unknown command"],
  ['(+get)', "'(+get)': selectors"],
  ['~a b', 'without blanks'],
  ['%X~a', "'%X~a': Syntax error"],
  ['hunter2', 'modifier 2: Syntax error'],
  ['#abc', 'modifier 2: Syntax error'],
  ['<never', 'modifier 2: the user does not have'],
] as const;

export const SCENES = [
  clusterScene('exactly the passwords that the rules have left are accepted', changePasswords, { seeds: 3 }),
  clusterScene('each different wrong password delays the next login', guess, { seeds: 2 }),
];

/** Starts a cluster that requires a login. Returns a client with all rights. */
function startLocked(run: ClusterRun): Caller {
  run.hooks.options = () => ({
    security: { clusterSecret: { secret: 'known to the nodes', stage: 'require' } },
  });
  const admin = run.call(run.start());
  admin.expect(['ACL', 'SETUSER', 'root', 'on', '>secret', '~*', '+@all'], 'OK');
  admin.expect(['AUTH', 'root', 'secret'], 'OK');
  admin.expect(['ACL', 'SETUSER', 'default', 'off'], 'OK');
  run.settle();
  return admin;
}

function changePasswords(run: ClusterRun): void {
  const { random } = run;
  const [admin, machine] = [startLocked(run), random.pick(run.machines)];
  /** Null accepts any password. */
  let passwords: Set<string> | null = new Set();
  admin.expect(['ACL', 'SETUSER', 'bob', 'on', '+hset', '+json.get', '+select|1', '&*'], 'OK');
  for (let change = 0; change < CHANGES; change++) {
    const rules: string[] = [];
    for (let count = random.between(1, 3); count > 0; count--) {
      const password = random.pick(PASSWORDS);
      const digest = createHash('sha256').update(password).digest('hex');
      if (random.chance(150)) {
        passwords = random.chance(500) ? null : new Set();
        rules.push(passwords === null ? 'NOPASS' : 'resetpass');
      } else if (random.chance(500) && passwords?.delete(password) === true) {
        rules.push(random.pick([`<${password}`, `!${digest}`]));
      } else {
        passwords = (passwords ?? new Set<string>()).add(password);
        rules.push(random.pick([`>${password}`, `#${digest}`, `#${digest.toUpperCase()}`]));
      }
    }
    admin.expect(['ACL', 'SETUSER', 'bob', ...rules], 'OK');
    for (const [mistake, error] of MISTAKES)
      admin.expectError(['ACL', 'SETUSER', 'bob', 'off', mistake], error);
    run.settle();
    const tried = random.pick(PASSWORDS);
    run.call(machine).expect(['AUTH', 'bob', tried], (passwords?.has(tried) ?? true) ? 'OK' : WRONG);
  }
}

/** Each different wrong password delays the next login of that user from that host, however many connections send it. */
function guess(run: ClusterRun): void {
  startLocked(run);
  const machine = run.random.pick(run.machines);
  const guesses = Array.from({ length: 4 }, () => run.random.pick(['a', 'b', 'c']));
  const callers = guesses.map(() => run.call(machine));
  for (const caller of callers) caller.expect(['PING'], refused('NOAUTH'));
  const startMs = run.nowMs;
  for (const [at, caller] of callers.entries()) caller.send(['AUTH', 'nobody', guesses[at]]);
  for (const caller of callers) caller.expect([], WRONG);
  const delays = Math.floor((run.nowMs - startMs) / FAILURE_MS);
  if (delays !== new Set(guesses).size) throw new Error(`the guesses ${guesses} took ${delays} delays`);
}
