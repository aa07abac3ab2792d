/** The help group and the access categories of commands on strings. */
import { readsKey, writesKey } from '../../protocol/definition.ts';

export const READS = readsKey('strings', 'string');
export const WRITES = writesKey('strings', 'string');
