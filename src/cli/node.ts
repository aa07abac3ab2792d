/** `envelopedb node PORT`: one node of a cluster. */
import {
  type Address,
  formatAddress,
  isLoopback,
  isSameAddress,
  parseAddress,
  parseAddresses,
  parseHost,
  parsePort,
} from '../base/address.ts';
import { EnvelopeError } from '../base/errors.ts';
import type { Node } from '../server/node/node.ts';
import { checkDiscoveryFlags, otherNodesOf } from './discovery_settings.ts';
import { given } from './given.ts';
import { type CommonHostOptions, type HostOptions, type Start, startNode } from './host.ts';
import { type Identity, readIdentity } from './identity.ts';
import { checkPeerTls } from './security_flags.ts';
import { isFormerPrimary } from './standby_settings.ts';

export interface NodeCommand
  extends Omit<CommonHostOptions, 'directory' | 'listen' | 'asPrimary' | 'hasPeers'> {
  readonly port: string;
  readonly host: string;
  readonly peers: string;
  /** host:port of any node of the group to join. Empty if the node does not join. */
  readonly join: string;
  /** The host to listen on. If empty, `host` is used. */
  readonly listen: string;
  /** The parent of the `node-PORT` directories. */
  readonly data: string;
}

/** Returns once the node listens; a signal stops it. */
export async function runNode(command: NodeCommand): Promise<Node> {
  return await startNode(hostOptionsOf(command));
}

/** @throws EnvelopeError `USAGE` */
export function hostOptionsOf(command: NodeCommand): HostOptions {
  const { peers, join, ...rest } = command;
  const port = given('PORT', parsePort(command.port));
  const self = { host: given('--host', parseHost(command.host)), port };
  const listen = command.listen === '' ? null : { host: given('--listen', parseHost(command.listen)), port };
  const directory = `${command.data}/node-${port}`;
  const { flags = {} } = command;
  const asPrimary = (): HostOptions =>
    hostOptionsOf({ ...command, clear: false, flags: { ...flags, 'standby-of': '' } });
  const common = { ...rest, directory, listen, asPrimary, hasPeers: true };
  checkDiscoveryFlags(flags);
  checkPeerTls(flags, self.host);
  // `--join` names what to do, so it wins over a `standby-of` that a promotion has left behind.
  if (flags['standby-of'] && join === '') {
    const all = given('--peers', parseAddresses(peers));
    const place = flags.discover === true ? findAmongMembers(all, self) : positionAmongMembers(all, self);
    return { ...common, type: 'standby', self: all[place] ?? self, peers: all };
  }
  // It has no identity any more, and `--peers` may never have listed it. Its directory names its peers.
  if (!command.clear && isFormerPrimary(directory)) return { ...common, type: 'joined', self, via: null };
  const startOf = (joined: Identity | null, address: Address): Start => {
    if (join !== '' || joined !== null) {
      assertStoredAddress(joined, self, directory);
      const via = join === '' ? null : given('--join', parseAddress(join));
      return { type: 'joined', self: address, via };
    }
    const members = given('--peers', parseAddresses(peers));
    return { type: 'founder', id: 1 + positionAmongMembers(members, self), members };
  };
  // `--join` names what to do, so it wins over a `discover` in a file that all nodes share.
  const mayJoin = flags.discover === true && join === '';
  const start = mayJoin ? null : startOf(command.clear ? null : readIdentity(directory), self);
  if (start?.type === 'joined') return { ...common, ...start };
  const founders = given('--peers', parseAddresses(peers));
  const address = founders[findAmongMembers(founders, self)] ?? self;
  // The cluster would add a member that it can never reach.
  if (isLoopback(self.host) && !founders.some(({ host }) => isLoopback(host)))
    throw new EnvelopeError(
      'USAGE',
      `the nodes of --peers cannot reach ${formatAddress(self)}: say with --host under which name or address they reach this one`,
    );
  const stored = (): Start => startOf(readIdentity(directory), address);
  const founding = !mayJoin && founders.every(({ host }) => isLoopback(host)) ? 'at-once' : 'on-request';
  const others = otherNodesOf(flags);
  return { ...common, type: 'discovering', self: address, founders, others, mayJoin, founding, stored };
}

/**
 * A readdressed node must start at its stored address, because its peers dial that one.
 * @throws EnvelopeError `USAGE`
 */
function assertStoredAddress(known: Identity | null, self: Address, directory: string): void {
  const stored = known?.addresses?.[known.node];
  const parsed = stored === undefined ? null : parseAddress(stored);
  if (parsed === null || !parsed.ok || isSameEndpoint(parsed.value, self)) return;
  const { host, port } = parsed.value;
  throw new EnvelopeError(
    'USAGE',
    `${directory} is the node that the others reach at ${formatAddress(parsed.value)}, not ${formatAddress(self)}: start it as ` +
      `envelopedb node ${port} --host ${host}, or give all nodes other addresses with envelopedb readdress`,
  );
}

function isSameEndpoint(a: Address, b: Address): boolean {
  return isSameAddress(a, b) || (a.port === b.port && isLoopback(a.host) && isLoopback(b.host));
}

/**
 * Returns this node's position in the list, or -1. All loopback names count as equal. Other names are not resolved, since DNS
 * may change.
 */
function findAmongMembers(members: readonly Address[], self: Address): number {
  const place = members.findIndex((member) => isSameAddress(member, self));
  if (place >= 0) return place;
  const isHere = ({ host, port }: Address): boolean => port === self.port && isLoopback(host);
  return isLoopback(self.host) && members.filter(isHere).length === 1 ? members.findIndex(isHere) : -1;
}

/** @throws EnvelopeError `USAGE` */
function positionAmongMembers(members: readonly Address[], self: Address): number {
  const place = findAmongMembers(members, self);
  if (place >= 0) return place;
  const list = members.map(formatAddress).join(', ');
  throw new EnvelopeError(
    'USAGE',
    `${formatAddress(self)} is not in --peers (${list}): say with PORT and --host which of them this node is, as it is written there`,
  );
}
