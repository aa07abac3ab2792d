/** How a kind tells the change stream what has changed in one of its values, and which commands make that change elsewhere. */

/** A string is text that the server has made, such as a stream's id or an infinite score. What a client has given is bytes. */
export type MemberFields = Readonly<
  Record<string, Uint8Array | readonly Uint8Array[] | Float32Array | string | number>
>;

/** One part of a value, before and after a write. At least one of the two is set. */
export interface MemberChange {
  /** What sort of part it is, such as a hash's `field` or a stream's `group`. */
  readonly part: string;
  readonly before: MemberFields | null;
  readonly after: MemberFields | null;
}
