/** Cuckoo filters, from which items can also be deleted. */

import type { Kind } from '../../protocol/definition.ts';

export const CUCKOO: Kind = { definitions: [] };
