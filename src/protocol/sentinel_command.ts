/**
 * SENTINEL, for clients that ask Redis' sentinels where the master is. Every node and every proxy takes all commands, so each is a
 * sentinel too, and the master has whatever name a client asks for.
 */

import type { Address } from '../base/address.ts';
import { printable } from './arguments.ts';
import { errorReply, type Reply, replyOf } from './reply.ts';

/** What Redis' example configuration calls its master. */
export const DEFAULT_SENTINEL_NAMES: readonly string[] = ['mymaster'];

export interface SentinelView {
  /** The names that SENTINEL MASTERS lists. Some clients look for theirs there. */
  readonly names: readonly string[];
  readonly master: Address;
  readonly replicas: readonly Address[];
  /** The other sentinels. */
  readonly sentinels: readonly Address[];
}

export function sentinelReply([word, ...args]: readonly Uint8Array[], view: SentinelView): Reply {
  const subcommand = printable(word).toLowerCase();
  const name = args.length === 1 ? printable(args[0]) : null;
  const { names, master, replicas, sentinels } = view;
  if (subcommand === 'masters' && args.length === 0)
    return replyOf(names.map((one) => masterFields(one, view)));
  if (subcommand === 'master' && name !== null) return replyOf(masterFields(name, view));
  if (subcommand === 'get-master-addr-by-name' && name !== null)
    return replyOf([master.host, String(master.port)]);
  if (subcommand === 'sentinels' && name !== null)
    return replyOf(sentinels.map((one) => fieldsOf(one, 'sentinel')));
  if ((subcommand === 'replicas' || subcommand === 'slaves') && name !== null) {
    const link = {
      'master-link-status': 'ok',
      'master-host': master.host,
      'master-port': String(master.port),
    };
    return replyOf(replicas.map((one) => ({ ...fieldsOf(one, 'slave'), ...link, 'slave-priority': '100' })));
  }
  if (subcommand === 'failover')
    return errorReply(
      'SENTINEL takes no FAILOVER: the master is the leader, so send MEMBER TRANSFER to a node',
    );
  return errorReply(
    'SENTINEL takes MASTERS, or one of GET-MASTER-ADDR-BY-NAME, MASTER, REPLICAS and SENTINELS with a name',
  );
}

function masterFields(name: string, { master, replicas, sentinels }: SentinelView): Record<string, string> {
  return {
    ...fieldsOf(master, 'master'),
    name,
    'num-slaves': String(replicas.length),
    'num-other-sentinels': String(sentinels.length),
    quorum: String(((sentinels.length + 1) >> 1) + 1),
  };
}

function fieldsOf({ host, port }: Address, role: 'master' | 'slave' | 'sentinel'): Record<string, string> {
  return {
    name: `${host}:${port}`,
    ip: host,
    port: String(port),
    runid: '',
    flags: role,
    'role-reported': role,
  };
}

/** The names of a sentinel's events begin with a plus or a minus. */
export function isSentinelChannel(name: Uint8Array): boolean {
  return '+-'.includes(String.fromCharCode(name[0]));
}
