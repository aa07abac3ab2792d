/** What the entries of commands on sorted sets share: the help group, access categories and traits. */
import { PeerRevision } from '../../base/peer_revision.ts';
import { readsKey, writesKey } from '../../protocol/definition.ts';

export const READS = readsKey('sortedsets', 'sortedset');
export const WRITES = writesKey('sortedsets', 'sortedset');
export const BLOCKS = { ...WRITES, categories: [...WRITES.categories, 'blocking'] };

export const POINT_READ = { is: 'point-read', peerRevision: PeerRevision.Collections } as const;
export const POINT_WRITE = { is: 'point-write', peerRevision: PeerRevision.Collections } as const;
