/** Where a user may go in the console. The page asks first, so it tries nothing that would end in an error and in the ACL LOG. */

import { utf8 } from '../../../codec/bytes.ts';
import { itemsOf, textOf } from '../../../display/replies.ts';
import { splitGlob } from '../../../kv/reads/glob.ts';
import { DEFAULT_BUCKET } from '../../../kv/requests/request.ts';
import { shownIdOf } from '../../cluster/standby/members.ts';
import type { Node } from '../../node/node.ts';
import { type Caller, mayRun } from '../caller.ts';
import { commandToEnter, type LocalClient, withLocalClient } from './local_client.ts';
import type { Identity, Subject } from './views.ts';

interface Visit {
  readonly node: Node;
  readonly caller: Caller;
}

const COMMANDS: Record<Subject, string> = {
  status: 'info',
  hot: 'traffic|keys',
  big: 'traffic|bigkeys',
  slow: 'slowlog|get',
  clients: 'client|list',
  keys: 'scan',
  bucketNames: 'list',
  otherBuckets: 'use',
  indexes: 'ft._list',
};

export function identityOf({ node, caller }: Visit): Omit<Identity, 'showsData'> {
  const { shards, commands } = node.internals;
  const subjects = Object.keys(COMMANDS) as Subject[];
  return {
    user: caller.rights.user.name,
    node: shownIdOf(shards),
    isStandby: shards.standby !== null,
    seesAllKeys: caller.rights.seesAll,
    maySee: subjects.filter((subject) => mayRun(caller, COMMANDS[subject], commands)),
  };
}

/** The buckets that the user may enter, of those that hold keys or that its rules name. */
export async function enterableBuckets(visit: Visit, { ask }: LocalClient): Promise<string[]> {
  const mayList = mayRun(visit.caller, 'list', visit.node.internals.commands);
  const listed = mayList ? itemsOf(await ask('LIST', 'BUCKETS')).map(textOf) : [];
  return [...new Set([...listed, ...namedBuckets(visit)])].filter((bucket) => mayEnter(visit, bucket));
}

/** The bucket in which to start: `wanted`, else the default one, else any that the user may enter. Empty if there is none. */
export async function startBucket(visit: Visit, wanted: string): Promise<string> {
  const known = [wanted || DEFAULT_BUCKET, DEFAULT_BUCKET, ...namedBuckets(visit)];
  const bucket = known.find((one) => mayEnter(visit, one));
  if (bucket !== undefined) return bucket;
  const options = { node: visit.node.internals, caller: visit.caller };
  return (await withLocalClient(options, (client) => enterableBuckets(visit, client)))[0] ?? '';
}

function namedBuckets({ caller }: Visit): string[] {
  return (caller.rights.user.buckets ?? []).filter(
    (rule) => splitGlob(utf8(rule)).prefix.length === utf8(rule).length,
  );
}

function mayEnter({ node, caller: { rights } }: Visit, bucket: string): boolean {
  const { commands } = node.internals;
  const verb = commandToEnter(bucket, rights, commands)[0].toLowerCase();
  const used = commands.all.filter(({ name }) => name === verb && bucket !== DEFAULT_BUCKET);
  return rights.check({ verb: 'use', bucket }, used) === null;
}
