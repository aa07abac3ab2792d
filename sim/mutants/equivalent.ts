/**
 * Generated bugs that are none: somebody has looked at the survivor and found that nothing can tell it from the source.
 * They are not hunted and do not count. An entry whose line has changed must be judged anew: a test fails until it is
 * changed or taken out.
 */
export interface Equivalent {
  readonly file: string;
  /** The line, or lines, as they stand in the file and as the bug has them, without blanks around them. */
  readonly before: string;
  readonly after: string;
  /** Why nobody can tell. */
  readonly why: string;
}

export const EQUIVALENT: readonly Equivalent[] = [
  {
    file: 'src/kv/key_space.ts',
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
    file: 'src/protocol/resp_parser.ts',
    before: 'this.#args = [];',
    after: ';',
    why: 'it is done when a command begins and when it ends: each makes up for the other',
  },
  {
    file: 'src/protocol/text_parser.ts',
    before: '#skippedEnd = 0;',
    after: '#skippedEnd = 1;',
    why: 'it is set before it is looked at',
  },
  {
    file: 'src/server/peers.ts',
    before: 'if (!address.ok || this.#links.has(peer) || isSameStored(text, this.#address)) return;',
    after: 'if (!address.ok || this.#links.has(peer) || isSameStored(this.#address, text)) return;',
    why: 'it does not matter which of the two is named first',
  },
];
