/** The requests behind keyspace notifications. `CONFIG` makes the first two. */

import { utf8 } from '../../codec/bytes.ts';
import { EVENTS_SETTING, shownFlags } from '../../kv/changes/event_flags.ts';
import { formOf, isPointWrite, operationOf, peerRevisionNeeded } from '../../kv/operations/operation.ts';
import { nested } from '../../kv/operations/request_codec.ts';
import { noteDrop } from '../../kv/records/deletion_notes.ts';
import { OK } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { Result } from '../../kv/requests/result.ts';
import { define } from '../../protocol/definition.ts';

declare module '../../kv/requests/request.ts' {
  interface LargeWrites {
    'set-notified': { readonly flags: string };
  }
  interface KeyScans {
    /** Answers as CONFIG GET does. */
    'get-notified': unknown;
  }
  interface PointWrites {
    /** A shard's part of a RENAME or COPY, which must send that command's event. */
    'named-write': OfKey & { readonly event: string; readonly write: PointWrite };
    /** The keys that FLUSHDB deletes in a script or transaction. Unlike `delete`, it sends no events. */
    'flush-keys': OfKeys;
  }
}

export const NOTIFICATIONS = [
  define('set-notified', {
    is: 'large-write',
    label: 'config|set',
    fields: { flags: field.text },
    apply({ store }, { flags }) {
      store.updateCatalogue({ notified: flags });
      return OK;
    },
  }),
  define('get-notified', {
    is: 'key-scan',
    label: 'config|get',
    fields: { visible: field.patterns },
    scriptRefusal: 'This Redis command is not allowed from script',
    merge: (_read, one) => one,
    start({ state }) {
      const items = [EVENTS_SETTING, shownFlags(state)].map(
        (text): Result => ({ type: 'value', value: utf8(text) }),
      );
      return { step: () => ({ type: 'map', items }), cancel() {} };
    },
  }),
  define('named-write', {
    is: 'point-write',
    fields: { ...field.ofKey, event: field.text, write: nested(isPointWrite, 'a named write') },
    peerRevision: ({ write }) => peerRevisionNeeded(write),
    run: (keys, { write }) => formOf(write).run(keys, write),
  }),
  define('flush-keys', {
    is: 'point-write',
    fields: field.ofKeys,
    run(keys, flush) {
      noteDrop(keys.cells, keys.state, flush.bucket, keys.revision);
      const write = { ...flush, type: 'delete' } as const;
      return operationOf(write).run(keys, write);
    },
  }),
];
