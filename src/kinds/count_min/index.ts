/** Count-min sketches, which estimate how often each item was counted. */

import type { Kind } from '../../protocol/definition.ts';

export const COUNT_MIN: Kind = { definitions: [] };
