/**
 * Tests authentication on three nodes with a cluster secret. One node misses a change of users while it is down or cut off.
 * It must admit no unauthorized client, even after restarting alone. A node without the secret gets no data.
 */
import type { SecurityOptions } from '../../../src/server/security.ts';
import type { SimRandom } from '../../env/random.ts';
import { type Answer, describeAnswer, isRefusal, refused } from '../../spec/answer.ts';
import { type Mark, runTrial } from '../trial.ts';
import { Caller, CLOSED, settle, waitFor } from './caller.ts';
import { type GroupMachine, NodeGroup } from './node_group.ts';

const SECRET: SecurityOptions = { clusterSecret: { secret: 'known to the nodes', stage: 'require' } };
/** The time within which a user change takes effect (docs/security.md). */
const CHANGE_MS = 5000;
const FAILURE_MS = 250;
const FLUSH_MS = 500;
const NO_AUTH = refused('NOAUTH');

export function tryDoors(random: SimRandom, mark: Mark = () => {}): string | null {
  return runTrial(random, mark, [], () => {
    let security = SECRET;
    const group = new NodeGroup({ random, machines: 3, nodeOptions: () => ({ security }) });
    const network = group.attachOutside('clients');
    const call = ({ host }: GroupMachine): Caller => new Caller(group, network, host);
    const start = (machine: GroupMachine): void => {
      group.boot(machine);
      waitFor(group, 'a node that has started', () => machine.node !== null);
    };
    const [first, second, late] = group.machines;
    start(first);
    start(second);
    settle(group);
    const admin = call(first);
    admin.expect(['ACL', 'SETUSER', 'root', 'on', '>old', '>new', '<old', '~*', '+@all'], 'OK');
    admin.expect(['ACL', 'SETUSER', 'ann', 'on', '>hers', '~*', '+@all'], 'OK');
    admin.expect(['AUTH', 'default', 'anything'], 'OK');
    admin.expect(['ACL', 'SETUSER', 'default', random.pick(['off', '>unknown'])], 'OK');
    admin.expect(['PING'], NO_AUTH);
    const askedAtMs = group.nowMs;
    admin.expect(
      ['AUTH', ...random.pick([['root', 'old'], ['root', 'hers'], ['nobody', 'new'], ['new']])],
      refused('WRONGPASS'),
    );
    if (group.nowMs - askedAtMs < FAILURE_MS) throw new Error('a wrong password is answered at once');
    admin.expect(['AUTH', 'root', 'new'], 'OK');
    admin.expect(['FLUSHALL'], 'OK');
    admin.expect(['SET', 'k', 'kept'], 'OK');

    if (random.chance(500)) {
      security = random.pick([{}, { clusterSecret: { secret: 'a guess', stage: 'send' } } as const]);
      start(late);
      group.advance(FLUSH_MS);
      // Three connections remain: the administrator's and the second node's two links.
      waitFor(
        group,
        'the end of a peer without the secret',
        () => first.node?.status().connections === 3 && late.node?.replica.raft.term === 0,
      );
      group.crash(late);
      security = SECRET;
    }

    /** Sends commands while the node's users are out of date, then reconnects the node. All must be refused. */
    const slipIn = (callers: readonly Caller[]): void => {
      const attempts = [
        ['SET', 'k', 'lost'],
        ['GET', 'k'],
        ['READ', 'STALE', 'MAXAGE', '100', 'GET', 'k'],
        ['ACL', 'SETUSER', 'eve'],
      ];
      for (const [at, caller] of callers.entries()) caller.send(attempts[at]);
      group.advance(random.between(1, 20));
      group.network.healAll();
      for (const caller of callers) mustFail(caller.next());
      settle(group);
    };
    group.cutOff(late);
    start(late);
    slipIn([late, late, late, late].map(call));

    if (random.chance(400) && late.node !== group.leader) {
      const anns = [late, late, late, late].map(call);
      for (const ann of anns) ann.expect(['AUTH', 'ann', 'hers'], 'OK');
      group.cutOff(late);
      admin.expect(
        [
          'ACL',
          ...random.pick([
            ['DELUSER', 'ann'],
            ['SETUSER', 'ann', 'off'],
          ]),
        ],
        (reported) => (reported === 1 ? 1 : 'OK'),
      );
      group.advance(CHANGE_MS);
      slipIn(anns);
      anns[0].expect(['PING'], CLOSED);
    }
    admin.expect(['GET', 'k'], 'kept');
    group.advance(FLUSH_MS);
    for (const machine of group.machines) group.crash(machine);
    start(late);
    const operator = call(late);
    operator.expect(['INFO'], NO_AUTH);
    operator.expect(['AUTH', 'root', 'new'], 'OK');
  });
}

function mustFail(reported: Answer): void {
  if (!isRefusal(reported))
    throw new Error(`a client without the right was answered ${describeAnswer(reported)}`);
}
