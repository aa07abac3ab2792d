import { readsKey, writesKey } from '../../protocol/definition.ts';

export const READS = readsKey('sortedsets', 'sortedset');
export const WRITES = writesKey('sortedsets', 'sortedset');
export const BLOCKS = { ...WRITES, categories: [...WRITES.categories, 'blocking'] };

export const POINT_READ = { is: 'point-read' } as const;
export const POINT_WRITE = { is: 'point-write' } as const;
