/** A `set` that stays in the payload of its entry. A view costs hundreds of instructions, and applying needs none. */
export class SetInPayload {
  readonly type = 'set';
  readonly bucket: string;
  readonly payload: Uint8Array;
  readonly keyStart: number;
  /** The value is the rest. */
  readonly keyEnd: number;
  /** A view of the payload's whole buffer, which speeds up copying. Making one for a single entry would cost more than it saves. */
  readonly view: DataView | null;

  constructor(
    bucket: string,
    payload: Uint8Array,
    keyStart: number,
    keyEnd: number,
    view: DataView | null = null,
  ) {
    this.bucket = bucket;
    this.payload = payload;
    this.keyStart = keyStart;
    this.keyEnd = keyEnd;
    this.view = view;
  }

  get key(): Uint8Array {
    return this.payload.subarray(this.keyStart, this.keyEnd);
  }

  get value(): Uint8Array {
    return this.payload.subarray(this.keyEnd);
  }
}
