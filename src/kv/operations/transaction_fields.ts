/** The codecs of a transaction's guards and commands, in one shard or across several. */
import * as field from '../requests/field_codecs.ts';

import type { Guard } from '../requests/request.ts';
import { isPoint } from './operation.ts';
import { nested } from './request_codec.ts';

export const guardsField = field.list(
  field.union<Guard>(
    {
      value: { ...field.ofKey, is: field.oneOf('=', '!='), value: field.bytes },
      revision: { ...field.ofKey, is: field.oneOf('=', '!=', '<', '>'), revision: field.number },
      timed: { ...field.ofKey, revision: field.number, untilMs: field.number },
      missing: { ...field.ofKey, since: field.number, seesDeletions: field.optional(field.flag) },
    },
    'guard',
  ),
);

export const pointsField = field.list(nested(isPoint, 'a transaction'));
