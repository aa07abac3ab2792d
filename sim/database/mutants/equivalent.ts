/**
 * Generated changes that cannot alter behaviour. They are not hunted and do not count. A test fails when an entry's source
 * line changes, until the entry is judged again.
 */
export interface Equivalent {
  readonly file: string;
  /** The trimmed source lines, before and after the change. */
  readonly before: string;
  readonly after: string;
  /** Why the behaviour is the same. */
  readonly why: string;
}

export const EQUIVALENT: readonly Equivalent[] = [
  {
    file: 'src/kv/state_digest.ts',
    before: '#lastIndex: Index = 0;',
    after: '#lastIndex: Index = 1;',
    why: 'the first entry lies past `#endIndex`, so it begins a window either way',
  },
  {
    file: 'src/lsm/block_lookup.ts',
    before: '#shared = 0;',
    after: '#shared = 1;',
    why: 'it is set before every read of it',
  },
  {
    file: 'src/lsm/run_cursor.ts',
    before: '#block = 0;',
    after: '#block = 1;',
    why: 'it is read only while there is a reader, and set with each',
  },
  {
    file: 'src/codec/crc32.ts',
    before: 'const table = new Int32Array(8 * ROW);',
    after: 'const table = new Int32Array(9 * ROW);',
    why: 'the added row is never read',
  },
  {
    file: 'src/kv/requests/write_batch.ts',
    before:
      'this.#reserve(1 + 4 * VARINT_BYTES_MAX + (isNamed ? 3 * bucket.length : 0) + key.length + valueBytes);',
    after:
      'this.#reserve(1 + 5 * VARINT_BYTES_MAX + (isNamed ? 3 * bucket.length : 0) + key.length + valueBytes);',
    why: 'it only reserves a few more bytes',
  },
  {
    file: 'src/codec/bytes.ts',
    before: 'const CALL_BYTES_MIN = 16;',
    after: 'const CALL_BYTES_MIN = 15;',
    why: 'both ways of copying give the same bytes',
  },
  {
    file: 'src/io/directory_sync.ts',
    before: 'this.#served = [];',
    after: ';',
    why: 'the next start replaces the list before anybody reads it',
  },
  {
    file: 'src/lsm/block_reader.ts',
    before: '#keyBytes = slabBytes(64);',
    after: '#keyBytes = slabBytes(0);',
    why: 'the buffer grows to each key before that is written',
  },
  {
    file: 'src/kv/records/key_space.ts',
    before: 'const separator = name.indexOf(SEPARATOR, 1);',
    after: 'const separator = name.indexOf(SEPARATOR, 0);',
    why: 'a key of the user space begins with 0x01, which is no separator',
  },
  {
    file: 'src/io/path_sync.ts',
    before: 'if (this.#failure === null) for (const path of synced) durable.add(path);',
    after: 'if (true) for (const path of synced) durable.add(path);',
    why: 'one path is synced at a time: with an earlier failure nothing of it is, and its own ends it before this line',
  },

  {
    file: 'src/protocol/text_parser.ts',
    before: '#skippedEnd = 0;',
    after: '#skippedEnd = 1;',
    why: 'it is set before it is looked at',
  },
  {
    file: 'src/server/peers/peers.ts',
    before: 'if (!address.ok || this.#links.has(peer) || isSameStored(text, this.address)) return;',
    after: 'if (!address.ok || this.#links.has(peer) || isSameStored(this.address, text)) return;',
    why: 'it does not matter which of the two is named first',
  },
];
