/** The record of a key whose JSON stays parsed (`spans.ts`). Its bytes are those of any other string: a header and the text. */

import { assert } from '../../base/assert.ts';
import { writeUtf8 } from '../../codec/bytes.ts';
import { Scratch } from '../../codec/scratch.ts';
import { DecodedValue, type Header } from '../../kv/records/stored_value.ts';
import type { Index } from '../../log/entry.ts';
import type { Handle } from '../../lsm/decoded_record.ts';
import type { LongContainer } from './spans.ts';

/** The objects and the filter of a span, and those of a container that has only this span. */
const SPAN_BYTES = 400;
/** One character beyond Latin-1 makes V8 store two bytes for each. */
const HELD_PER_BYTE = 2;

const [COMMA, CLOSE_OBJECT, CLOSE_ARRAY] = [...',}]'].map((character) => character.charCodeAt(0));
const scratch = new Scratch();

export class DocumentRecord extends DecodedValue {
  handle: Handle | null = null;
  /** That of a document, or of a plain string. */
  readonly tag: number;
  readonly collection = 0;
  readonly revision: Index;
  readonly expiresAtMs: number;
  readonly length: number;
  readonly heldBytes: number;
  readonly root: LongContainer;

  constructor(tag: number, revision: Index, expiresAtMs: number, root: LongContainer) {
    super();
    this.tag = tag;
    this.revision = revision;
    this.expiresAtMs = expiresAtMs;
    this.length = this.start + root.bytes;
    this.heldBytes = HELD_PER_BYTE * root.bytes + SPAN_BYTES * root.spanCount;
    this.root = root;
  }

  get tail(): Uint8Array {
    return new Uint8Array(0);
  }

  override get changeCost(): number {
    return 24;
  }

  withHeader({ revision, expiresAtMs }: Header): DocumentRecord {
    return new DocumentRecord(this.tag, revision, expiresAtMs, this.root);
  }

  lendBytes(): Uint8Array {
    const bytes = scratch.lend(this.length);
    const end = writeContainer(this.root, bytes, this.writeHeader(bytes));
    assert(end === this.length, 'a parsed document knows its length');
    return bytes.subarray(0, end);
  }
}

/** Returns the end offset. What follows a span overwrites its closing bracket, and a comma replaces each later opening one. */
function writeContainer({ spans, isObject }: LongContainer, target: Uint8Array, start: number): number {
  let at = start;
  for (const { text, child } of spans) {
    const written = writeUtf8(text, target.subarray(at));
    if (at > start) target[at] = COMMA;
    at += written - 1;
    if (child !== null) at = writeContainer(child, target, at);
  }
  target[at] = isObject ? CLOSE_OBJECT : CLOSE_ARRAY;
  return at + 1;
}
