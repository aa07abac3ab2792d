/** Bloom filters, which tell whether an item may have been added. */

import type { Kind } from '../../protocol/definition.ts';

export const BLOOM: Kind = { definitions: [] };
