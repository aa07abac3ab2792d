/** Checks the commands that a node answers by itself (docs/redis.md), and that each command's help matches its arity. */

import { type Answer, describeAnswer } from '../../../sim/database/spec/answer.ts';
import { CLOSED } from '../../../sim/database/trials/cluster/caller.ts';
import type { ClusterRun } from '../../../sim/database/trials/cluster/cluster_run.ts';
import type { Machine } from '../../../sim/database/world/machine.ts';
import { PORT } from '../../../sim/database/world/members.ts';
import { COMMAND_TABLE } from '../../../src/server/features/command_table.ts';
import { atLeaderAndFollower, clusterScene } from '../rigs/scene.ts';

const WRONG_COUNT = 'wrong number of arguments';
/** From the Redis Cluster specification. */
const SLOTS = { '123456789': 0x31c3, '{123456789}a': 0x31c3, 'a{123456789}{b}': 0x31c3, foo: 12_182, '': 0 };

export const SCENES = [
  clusterScene('each command takes as many arguments as its help shows', (run) =>
    checkArities(run, run.start()),
  ),
  clusterScene('CLIENT names, lists and ends connections', (run) => checkClients(run, run.start())),
  ...atLeaderAndFollower('CLUSTER reports the slots and the members', checkCluster),
];

/** Covers the commands whose usage is a plain list of arguments. */
function checkArities(run: ClusterRun, machine: Machine): void {
  const caller = run.call(machine);
  const plain = COMMAND_TABLE.all.filter(
    ({ help, subcommands }) => subcommands === null && /^[\w |-]*$/.test(help[0]),
  );
  for (const { verb, help } of plain) {
    const args = help[0].split(' ').filter((word) => word !== '');
    caller.expectError([verb, ...args, 'extra'], WRONG_COUNT);
    if (args.length > 0) caller.expectError([verb, ...args.slice(1)], WRONG_COUNT);
  }
}

function checkClients(run: ClusterRun, machine: Machine): void {
  const [caller, other] = [run.call(machine), run.call(machine)];
  const id = String(other.ask('CLIENT', 'ID'));
  other.expect(['CLIENT', 'GETNAME'], null);
  other.expectError(['CLIENT', 'SETNAME', 'a b'], 'cannot contain spaces');
  other.expect(['CLIENT', 'SETNAME', '!~'], 'OK');
  other.expect(['CLIENT', 'SETINFO', 'lib-name', 'mine'], 'OK');
  other.expect(['CLIENT', 'SETINFO', 'LIB-VER', '1.2'], 'OK');
  other.expect(['CLIENT', 'GETNAME'], '!~');
  const listed = caller.ask('CLIENT', 'LIST', 'ID', id);
  expectMatch(listed, new RegExp(`^id=${id} .*name=!~ .*lib-name=mine lib-ver=1.2[^\n]*\n$`));
  caller.expect(['CLIENT', 'KILL', 'ID', id, 'USER', 'nobody'], 0);
  other.expect(['CLIENT', 'KILL', 'ID', id], 0);
  caller.expect(['CLIENT', 'KILL', 'ID', id, 'TYPE', 'normal'], 1);
  other.expect([], CLOSED);
}

function checkCluster(run: ClusterRun, machine: Machine): void {
  const caller = run.call(machine);
  for (const [key, slot] of Object.entries(SLOTS)) caller.expect(['CLUSTER', 'KEYSLOT', key], slot);
  const leader = run.settle();
  const nameOf = ({ id }: Machine): string => String(id).padStart(40, '0');
  const members = [leader, ...run.running.filter((other) => other !== leader)];
  caller.expect(['CLUSTER', 'MYID'], nameOf(machine));
  caller.expect(
    ['CLUSTER', 'SLOTS'],
    [[0, 16_383, ...members.map((one) => [one.host, PORT, nameOf(one), []])]],
  );
  const lines = members.map((one) => {
    const flags = `${one === machine ? 'myself,' : ''}${one === leader ? 'master -' : `slave ${nameOf(leader)}`}`;
    const slots = one === leader ? ' 0-16383' : '';
    return `${nameOf(one)} ${one.host}:${PORT}@${PORT} ${flags} 0 0 \\d+ connected${slots}\n`;
  });
  expectMatch(caller.ask('CLUSTER', 'NODES'), new RegExp(`^${lines.join('')}$`));
  expectMatch(
    caller.ask('CLUSTER', 'INFO'),
    /cluster_state:ok.*slots_ok:16384.*slots_fail:0.*known_nodes:3/s,
  );
}

function expectMatch(answer: Answer, pattern: RegExp): void {
  if (!pattern.test(String(answer))) throw new Error(`${describeAnswer(answer)} does not match ${pattern}`);
}
