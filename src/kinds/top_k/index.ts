/** Top-k lists, which keep the most frequent items. */

import type { Kind } from '../../protocol/definition.ts';

export const TOP_K: Kind = { definitions: [] };
