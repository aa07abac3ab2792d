/** A `set` that stays in the payload of its entry. A view costs hundreds of instructions, and applying needs none. */
export class SetInPayload {
  readonly type = 'set';
  readonly bucket: string;
  readonly payload: Uint8Array;
  readonly keyStart: number;
  /** The value is the rest. */
  readonly keyEnd: number;
  /** Of the payload's whole buffer, if the caller has one for many entries. It makes copying faster. */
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
