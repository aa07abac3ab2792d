/** T-digests, which estimate the quantiles of a stream of numbers. */

import type { Kind } from '../../protocol/definition.ts';

export const T_DIGEST: Kind = { definitions: [] };
