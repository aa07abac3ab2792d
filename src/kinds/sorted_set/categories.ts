/** What the entries of commands on sorted sets share: the help group, access categories and traits. */
import { readsKey, writesKey } from '../../protocol/entry.ts';
import { COLLECTIONS_REVISION } from '../collection/stored_collection.ts';

export const READS = readsKey('sortedsets', 'sortedset');
export const WRITES = writesKey('sortedsets', 'sortedset');
export const BLOCKS = { ...WRITES, categories: [...WRITES.categories, 'blocking'] };

export const POINT_READ = { is: 'point-read', revision: COLLECTIONS_REVISION } as const;
export const POINT_WRITE = { is: 'point-write', revision: COLLECTIONS_REVISION } as const;
