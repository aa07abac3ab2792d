import type { KeyEvent } from '../../src/changes/stream/event.ts';
import { utf8 } from '../../src/codec/bytes.ts';

/** By default, the log entry at that index has created the string `k`. */
export function sampleEvent(index: number, fields: Partial<KeyEvent> = {}): KeyEvent {
  return {
    id: `abc::${index}:1:0:0`,
    position: { history: 'abc', shard: null, index },
    timeMs: 1_800_000_000_000,
    transaction: `abc::${index}`,
    op: 'create',
    cause: 'write',
    bucket: 'default',
    key: utf8('k'),
    type: 'string',
    before: null,
    after: utf8('v'),
    members: [],
    expiresBeforeMs: null,
    expiresAtMs: null,
    continues: false,
    ...fields,
  };
}
