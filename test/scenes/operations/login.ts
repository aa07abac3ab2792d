/**
 * Tests authentication on three nodes with a cluster secret. One node misses a change of users while it is down or cut off.
 * It must admit no unauthorized client, even after restarting alone. A node without the secret gets no data.
 */

import { type Answer, describeAnswer, isRefusal, refused } from '../../../sim/database/spec/answer.ts';
import { type Caller, CLOSED } from '../../../sim/database/trials/cluster/caller.ts';
import type { ClusterRun } from '../../../sim/database/trials/cluster/cluster_run.ts';
import type { Machine } from '../../../sim/database/world/machine.ts';
import type { SecurityOptions } from '../../../src/server/options/security.ts';
import { clusterScene } from '../rigs/scene.ts';
import { FAILURE_MS } from './passwords.ts';

const SECRET: SecurityOptions = { clusterSecret: { secret: 'known to the nodes', stage: 'require' } };
/** The time within which a user change takes effect (docs/security.md). */
const CHANGE_MS = 5000;
const FLUSH_MS = 500;
const NO_AUTH = refused('NOAUTH');

export const SCENES = [
  clusterScene(
    'a node without the secret gets no data, and a disabled user stays out',
    (run) => logIn(run, {}, ['SETUSER', 'ann', 'off']),
    { seeds: 2 },
  ),
  clusterScene(
    'a node with a wrong secret gets no data, and a deleted user stays out',
    (run) => logIn(run, { clusterSecret: { secret: 'a guess', stage: 'send' } }, ['DELUSER', 'ann']),
    { seeds: 2 },
  ),
];

/** @param revocation The arguments of the ACL command that a node misses. */
function logIn(run: ClusterRun, wrongSecurity: SecurityOptions, revocation: readonly string[]): void {
  const { random } = run;
  let security = SECRET;
  run.hooks.options = () => ({ security });
  const call = (machine: Machine): Caller => run.call(machine);
  const start = (machine: Machine): void => {
    run.boot(machine);
    run.waitFor('a node that has started', () => machine.node !== null);
  };
  const [first, second, late] = run.machines;
  run.boot(first, second);
  run.settle();
  const admin = call(first);
  admin.expect(['ACL', 'SETUSER', 'root', 'on', '>old', '>new', '<old', '~*', '+@all'], 'OK');
  admin.expect(['ACL', 'SETUSER', 'ann', 'on', '>hers', '~*', '+@all'], 'OK');
  admin.expect(['AUTH', 'default', 'anything'], 'OK');
  admin.expect(['ACL', 'SETUSER', 'default', random.pick(['off', '>unknown'])], 'OK');
  admin.expect(['PING'], NO_AUTH);
  for (const wrong of [['root', 'old'], ['root', 'hers'], ['nobody', 'new'], ['new']]) {
    const askedAtMs = run.nowMs;
    admin.expect(['AUTH', ...wrong], refused('WRONGPASS'));
    if (run.nowMs - askedAtMs < FAILURE_MS) throw new Error('a wrong password is answered at once');
  }
  admin.expect(['AUTH', 'root', 'new'], 'OK');
  admin.expect(['FLUSHALL'], 'OK');
  admin.expect(['SET', 'k', 'kept'], 'OK');

  security = wrongSecurity;
  start(late);
  run.advance(FLUSH_MS);
  // The node without the secret must be dropped, leaving the administrator's connection and two from the second node.
  run.waitFor(
    'the end of a peer without the secret',
    () => first.node?.status().connections === 3 && late.node?.replica.raft.term === 0,
  );
  run.crash(late);
  security = SECRET;

  /** Sends commands while the node's users are out of date, then reconnects the node. All must be refused. */
  const slipIn = (callers: readonly Caller[]): void => {
    const attempts = [
      ['SET', 'k', 'lost'],
      ['GET', 'k'],
      ['READ', 'STALE', 'MAXAGE', '100', 'GET', 'k'],
      ['ACL', 'SETUSER', 'eve'],
    ];
    for (const [at, caller] of callers.entries()) caller.send(attempts[at]);
    run.advance(random.between(1, 20));
    run.heal();
    for (const caller of callers) mustFail(caller.next());
    run.settle();
  };
  run.cutOff(late);
  start(late);
  slipIn([late, late, late, late].map(call));

  admin.expect(['MEMBER', 'TRANSFER', `${first.id}`], 'OK');
  run.settle();
  const anns = [late, late, late, late].map(call);
  for (const ann of anns) ann.expect(['AUTH', 'ann', 'hers'], 'OK');
  run.cutOff(late);
  admin.expect(['ACL', ...revocation], (reported) => (reported === 1 ? 1 : 'OK'));
  run.advance(CHANGE_MS);
  slipIn(anns);
  anns[0].expect(['PING'], CLOSED);
  admin.expect(['GET', 'k'], 'kept');
  run.advance(FLUSH_MS);
  run.crash(...run.machines);
  start(late);
  const operator = call(late);
  operator.expect(['INFO'], NO_AUTH);
  operator.expect(['AUTH', 'root', 'new'], 'OK');
}

function mustFail(reported: Answer): void {
  if (!isRefusal(reported))
    throw new Error(`a client without the right was answered ${describeAnswer(reported)}`);
}
