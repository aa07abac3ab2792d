/** Redis' answers, the setting `databases`, and the advice for missing commands. */
import { expect, it } from 'vitest';
import { reasonOf } from '../../src/client/error_reason.ts';
import { DEFAULT_LIMITS } from '../../src/protocol/command.ts';
import { MISSING_COMMANDS } from '../../src/protocol/missing_commands.ts';
import { ShardRig } from '../shards/rig.ts';

it("has Redis' role, sections, name and error codes", () => {
  const rig = new ShardRig(2);
  const leader = Number(rig.client().fields('INFO').leader);
  const client = rig.client(leader);
  expect(client.fields('INFO')).toMatchObject({ role: 'master', raft_role: 'leader' });
  expect(client.fields('INFO envelopedb').role).toBe('leader');
  expect(client.ask('INFO memory').match(/^#.*/gm)).toEqual(['# Memory']);
  expect(client.ask('HELLO').slice(0, 2)).toEqual(['server', 'redis']);
  rig.kill(3 - leader);
  rig.run(2000);
  expect(client.ask('SET k v')).toBe('-CLUSTERDOWN no leader');
  expect(reasonOf('CLUSTERDOWN no leader')).toBe('unavailable');
});

it('says what to use instead of a command that is missing on purpose', () => {
  const client = new ShardRig(1).client();
  client.raw.send('replicaof no one\n');
  expect(client.next()).toMatch(/^-ERR unknown command 'replicaof': .*envelopedb node/);
  for (const [command, advice] of MISSING_COMMANDS) {
    const [verb, word] = command.split(' ');
    const unknown = word === undefined ? `command '${verb}'` : `subcommand '${word}'`;
    expect.soft(client.ask(command)).toBe(`-ERR unknown ${unknown}: ${advice}`);
  }
  expect(client.ask('CONFIG SAVE')).toBe("-ERR unknown subcommand 'SAVE'");
});

it('lists the databases in INFO by number, up to the setting', () => {
  const rig = new ShardRig(1, { limits: { ...DEFAULT_LIMITS, databases: 32 } });
  const client = rig.client();
  for (const bucket of ['db20', 'db3', 'db32']) client.pipeline(`USE ${bucket}`, 'SET k v');
  expect(client.ask('INFO keyspace').match(/^db\d+/gm)).toEqual(['db3', 'db20']);
});
