/** A kind from outside `src`. A tally is a list that only grows: the head holds its length, and each item is a member record. */
import { leadingVarint, memberKey, newCollectionId, pack } from '../../src/kv/records/collections.ts';
import { NEVER } from '../../src/kv/records/stored_value.ts';
import { bytes, number, ofKey } from '../../src/kv/requests/field_codecs.ts';
import { checkKeys, integerIn, NOT_AN_INTEGER } from '../../src/protocol/arguments.ts';
import { ask } from '../../src/protocol/command.ts';
import { define, type Kind, readsKey, writesKey } from '../../src/protocol/definition.ts';
import { bulkBytesOf } from '../../src/protocol/kind_exchange.ts';

declare module '../../src/kv/requests/request.ts' {
  interface PointWrites {
    'tally-push': OfKey & { readonly value: Uint8Array };
  }
  interface PointReads {
    'tally-get': OfKey & { readonly at: number };
  }
}

const tag = 63;

const push = define('tally-push', {
  commands: {
    TPUSH: {
      ...writesKey('tallies', 'list'),
      help: ['key item', 'Appends an item'],
      args: [2, 2],
      parse: ([key, value], context) =>
        checkKeys([key], context) ?? ask({ type: 'tally-push', bucket: context.bucket, key, value }),
    },
  },
  is: 'point-write',
  fields: { ...ofKey, value: bytes },
  run(keys, { bucket, key, value }) {
    const found = keys.findValue(bucket, key, tag);
    const length = leadingVarint(found?.value ?? null);
    const collection = found?.collection ?? newCollectionId(keys.cells);
    keys.cells.put(memberKey(collection, pack([length])), value);
    keys.put(bucket, key, pack([length + 1]), found?.expiresAtMs ?? NEVER, { tag, collection });
    return { type: 'count', count: length + 1 };
  },
});

const get = define('tally-get', {
  commands: {
    TGET: {
      ...readsKey('tallies', 'list'),
      help: ['key index', 'Reads an item'],
      args: [2, 2],
      parse([key, index], { bucket }) {
        const at = integerIn(index, 0, Number.MAX_SAFE_INTEGER);
        return at === null ? NOT_AN_INTEGER : ask({ type: 'tally-get', bucket, key, at });
      },
    },
  },
  is: 'point-read',
  fields: { ...ofKey, at: number },
  answersValues: true,
  run(keys, { bucket, key, at }) {
    const found = keys.findValue(bucket, key, tag);
    const item = found && keys.cells.get(memberKey(found.collection, pack([at])));
    return { type: 'value', value: item && new Uint8Array(item) };
  },
});

export const TALLY: Kind = {
  value: {
    tag,
    name: 'tally',
    size: (_keys, _key, found) => leadingVarint(found.value),
    encoding: () => 'raw',
    copy: 'a tally cannot be copied',
  },
  definitions: [push, get],
  exchange: {
    marker: 'tally',
    *exportKey(key) {
      for (let at = 0; ; at++) {
        const item = bulkBytesOf((yield { ask: [['TGET', key, String(at)]] })[0]);
        if (item === null) return;
        yield { records: [{ words: ['TPUSH', key, item], fields: { tally: at, item } }] };
      }
    },
    importCommand: (object) => ['TPUSH', object.bytes('key'), object.bytes('item')],
  },
};
