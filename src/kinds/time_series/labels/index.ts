/** Queries over the time series that have certain labels. */

import type { Kind } from '../../../protocol/definition.ts';

export const SERIES_LABELS: Kind = { definitions: [] };
