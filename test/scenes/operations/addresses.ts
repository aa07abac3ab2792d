/** Sends MEMBER ADD with addresses as operators type them. Each must be refused with its cause. */

import { describeAnswer } from '../../../sim/database/spec/answer.ts';
import type { ClusterRun } from '../../../sim/database/trials/cluster/cluster_run.ts';
import type { Machine } from '../../../sim/database/world/machine.ts';
import { PORT } from '../../../sim/database/world/members.ts';
import { atLeaderAndFollower } from '../rigs/scene.ts';

/** Invalid addresses, with the part of the error that names the cause. */
const INVALID = [
  ['node9', "'node9' is not host:port, such as"],
  [':9001', 'is not host:port, such as'],
  ['node9:', 'is not host:port, such as'],
  ['[::1]', 'is not host:port, such as'],
  ['n:0', "'0' is not a port"],
  ['n:65536', "'65536' is not a port"],
  ['n:1e3', "'1e3' is not a port"],
  ['[]:1', 'names no host'],
  ['[node9]:1', 'is not an IPv6 address'],
  ['a:b:1', 'is not an IPv6 address'],
  ['[fe80::1%a%b]:1', 'is not an IPv6 address'],
  ['no%de:1', 'belong to IPv6 addresses only'],
  [`${'n'.repeat(254)}:1`, `'${'n'.repeat(80)}...' has more than 253 characters`],
  ['node 9:1', 'has a blank'],
  ['tcp://node9:1', "has '/'"],
  ['node9\uff1a1', "(U+FF1A) in the place of ':'"],
  ['node\u200b9:1', "'node?9:1' has the invisible character U+200B"],
  ['node\u26039:1', "has '\u2603' (U+2603)"],
] as const;

export const SCENES = atLeaderAndFollower('MEMBER ADD names what is wrong with an address', checkAddresses);

function checkAddresses(run: ClusterRun, machine: Machine): void {
  const caller = run.call(machine);
  const before = caller.ask('MEMBER', 'LIST');
  for (const [address, cause] of INVALID) caller.expectError(['MEMBER', 'ADD', address], cause);
  // Another spelling of a member's address is still that member's.
  const { id, host } = run.random.pick(run.running);
  const spelling = run.random.pick([`${host.toUpperCase()}:${PORT}`, ` ${host}:0${PORT} `]);
  caller.expectError(['MEMBER', 'ADD', spelling, '7'], `is node ${id} already`);
  const after = caller.ask('MEMBER', 'LIST');
  if (after !== before) throw new Error(`refused addresses changed the members to ${describeAnswer(after)}`);
}
