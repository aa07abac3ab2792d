/** Redis' answers, the setting `databases`, and the advice for missing commands. */
import { expect, it } from 'vitest';
import { leafCommands } from '../../src/access/command_rules.ts';
import { OTHER_REDIS_COMMANDS } from '../../src/access/redis_names.ts';
import { reasonOf } from '../../src/client/error_reason.ts';
import { DEFAULT_LIMITS } from '../../src/protocol/command.ts';
import { MISSING_COMMANDS } from '../../src/protocol/missing_commands.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';
import { ShardRig } from '../shards/rig.ts';

/** Those of the modules that come with Redis 8.8. */
const MODULE_COMMANDS = `
  ft.add ft.aggregate ft.aliasadd ft.aliasdel ft.aliasupdate ft.alter ft.config ft.create ft.cursor
  ft.cursor|del ft.cursor|gc ft.cursor|read ft.del ft.dictadd ft.dictdel ft.dictdump ft.drop ft.dropindex
  ft.explain ft.explaincli ft.get ft.hybrid ft.info ft.mget ft.profile ft.search ft.spellcheck ft.sugadd
  ft.sugdel ft.sugget ft.suglen ft.synadd ft.syndump ft.synupdate ft.tagvals ft._list json.arrappend
  json.arrindex json.arrinsert json.arrlen json.arrpop json.arrtrim json.clear json.debug
  json.debug|memory json.del json.forget json.get json.merge json.mget json.mset json.numincrby
  json.nummultby json.numpowby json.objkeys json.objlen json.resp json.set json.strappend json.strlen
  json.toggle json.type vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem
  vsetattr vsim bf.add bf.card bf.debug bf.exists bf.info bf.insert bf.loadchunk bf.madd bf.mexists
  bf.reserve bf.scandump cf.add cf.addnx cf.compact cf.count cf.debug cf.del cf.exists cf.info cf.insert
  cf.insertnx cf.loadchunk cf.mexists cf.reserve cf.scandump cms.incrby cms.info cms.initbydim
  cms.initbyprob cms.merge cms.query tdigest.add tdigest.byrank tdigest.byrevrank tdigest.cdf
  tdigest.create tdigest.info tdigest.max tdigest.merge tdigest.min tdigest.quantile tdigest.rank
  tdigest.reset tdigest.revrank tdigest.trimmed_mean timeseries.clusterset timeseries.refreshcluster
  topk.add topk.count topk.incrby topk.info topk.list topk.query topk.reserve ts.add ts.alter ts.create
  ts.createrule ts.decrby ts.del ts.deleterule ts.get ts.incrby ts.info ts.madd ts.mget ts.mrange
  ts.mrevrange ts.queryindex ts.range ts.revrange`
  .trim()
  .split(/\s+/);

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
  // These two begin a request of HTTP.
  const known = new Set(['host:', 'post', ...leafCommands(COMMAND_TABLE).map(({ name }) => name)]);
  const unexplained = [...OTHER_REDIS_COMMANDS, ...MODULE_COMMANDS]
    .filter((name) => !known.has(name))
    .filter((name) =>
      /^-ERR unknown (sub)?command '[^']*'$/.test(String(client.ask(name.replace('|', ' ')))),
    );
  expect(unexplained).toEqual([]);
  expect(client.ask('CONFIG SAVE')).toBe("-ERR unknown subcommand 'SAVE'");
});

it('lists the databases in INFO by number, up to the setting', () => {
  const rig = new ShardRig(1, { limits: { ...DEFAULT_LIMITS, databases: 32 } });
  const client = rig.client();
  for (const bucket of ['db20', 'db3', 'db32']) client.pipeline(`USE ${bucket}`, 'SET k v');
  expect(client.ask('INFO keyspace').match(/^db\d+/gm)).toEqual(['db3', 'db20']);
});
