/** The console's first page: the nodes, the shards, the work in progress and the problems. */
import { describeStored } from '../../../base/address.ts';
import type { StandbyMember } from '../../../base/standby_nodes.ts';
import { describeWork, parseShardStatus } from '../../../display/shard_replies.ts';
import { shardRows, shardStatus } from '../../cluster/placement/shard_status.ts';
import { shownIdOf, standbyMembersOf } from '../../cluster/standby/members.ts';
import { formatFields } from '../../features/fields.ts';
import { INFO } from '../../features/info/index.ts';
import type { Node } from '../../node/node.ts';
import { versionFields } from '../../peers/member_versions.ts';
import { type Caller, mayRun } from '../caller.ts';
import type { NodeQuestions } from './node_questions.ts';
import { problemsOf } from './problems.ts';
import type { NodeView, Overview, ShardView } from './views.ts';

export async function overviewOf(node: Node, questions: NodeQuestions, caller: Caller): Promise<Overview> {
  const answers = await questions.askAll('status');
  if (node.isStopped) throw new Error('the node is stopping');
  const { peers, shards, features } = node.internals;
  const { configuration } = node.replica.raft;
  const self = shownIdOf(shards);
  const leader = shards.standby === null ? node.replica.raft.leader : null;
  const versions = peers.memberVersions();
  const { upgrade } = versionFields(versions, peers.upgradeStage);
  const asked = answers.map((answer): NodeView => {
    const { id } = answer;
    const known = versions.find((one) => one.id === (id === self ? shards.options.id : id));
    const fields = answer.state === 'up' ? answer.value : {};
    return {
      id,
      address: describeStored(configuration.members.find((member) => member.id === id)?.address ?? ''),
      membership: configuration.learners.includes(id) ? 'learner' : 'voter',
      state: answer.state === 'refused' ? 'silent' : answer.state,
      version: known?.version ?? null,
      peerRevision: known?.revision ?? null,
      fields,
    };
  });
  const nodes = standbyMembersOf(shards)?.map((one) => standbyView(one, asked)) ?? asked;
  const standby = shards.standby && {
    source: shards.standby.following.status().source,
    keys: caller.rights.seesAll ? features.stateOf(INFO).keyCounts.ofStandby() : null,
  };
  const successor = shards.retirement?.successor.join() ?? null;
  const work = nodes.flatMap(({ id, fields }) =>
    fields.backups ? [`A backup is being read from node ${id}`] : [],
  );
  if (shards.map.isSplit && mayRun(caller, 'shard|status', node.internals.commands)) {
    const status = parseShardStatus(formatFields(shardStatus(shards)));
    if (!status.isSettled) work.push(`Shards: ${describeWork(status)}`);
  }
  return {
    self,
    leader,
    standby,
    successor,
    commonPeerRevision: peers.commonRevision(),
    upgrade,
    nodes,
    shards: mayRun(caller, 'shard|list', node.internals.commands) ? shardViews(node) : null,
    work,
    problems: problemsOf({ self, leader, standby, successor, upgrade, nodes }),
  };
}

function standbyView({ id, address, state, lagMs }: StandbyMember, asked: readonly NodeView[]): NodeView {
  const own = asked.find((one) => one.id === id);
  return {
    version: null,
    peerRevision: null,
    state: state === 'unreachable' ? 'down' : state === 'unknown' ? 'silent' : 'up',
    ...own,
    id,
    address: describeStored(address),
    membership: 'standby',
    fields: { ...own?.fields, standby_state: state, standby_lag_ms: lagMs ?? -1 },
  };
}

function shardViews({ internals: { shards } }: Node): ShardView[] {
  if (!shards.map.isSplit) return [];
  return shardRows(shards).map(({ shard: { first, end }, ...rest }) => ({ first, end, ...rest }));
}
