/**
 * Splits one direction of a connection into labelled messages. A peer connection carries frames, after the dialling side's
 * preamble. Any other is a client connection, where each write is one message.
 *
 * After a bit flip the rest of the stream is meaningless, here as for the receiver.
 */
import { assert } from '../../src/base/assert.ts';
import { EnvelopeError } from '../../src/base/errors.ts';
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { FrameReader } from '../../src/codec/frame.ts';
import { decodePeerFrames, frameBytesMax, PREAMBLE } from '../../src/server/peers/peer_protocol.ts';
import { PREAMBLE as DRIVER_PREAMBLE } from '../../src/wire/frame_reader.ts';
import { DriverStream } from './driver_stream.ts';
import { httpParts, isHttpRequest } from './http_label.ts';
import { labelClientBytes, labelPeerFrame, type MessageLabel } from './message_label.ts';
import { PostgresStream } from './postgres_stream.ts';
import { RespStream } from './resp_stream.ts';
import { shortLine } from './short_line.ts';

/** `end` is the stream position after the message. `raw` is the text on a client connection, and empty otherwise. */
export type LabelledMessage = MessageLabel & { readonly end: number; readonly raw: string };

/** A generous limit, far above a store's default maximum value size. */
const FRAME_BYTES_MAX = frameBytesMax(64 * 1024 * 1024);
const FRAME_HEADER_BYTES = 8;
/** A label shows less than this of a long message. */
const RAW_LENGTH_MAX = 16_384;

export type StreamKind =
  /** The dialling side of a peer connection, which sends the preamble first. */
  | 'peer-dialled'
  /** The side that answers on a peer connection. */
  | 'peer-answering'
  | 'request'
  | 'answer'
  /** The protocol of a user's lab. */
  | 'own-request'
  | 'own-answer';

export class PeerStream {
  readonly kind: StreamKind;
  /** Null on a peer connection. */
  readonly #side: 'request' | 'answer' | null;
  readonly #reader = new FrameReader(FRAME_BYTES_MAX);
  /** Bytes of the preamble still to come. */
  #preambleLeft: number;
  /** The stream position after the last complete message. */
  #end = 0;
  #pushed = 0;
  #isDamaged = false;
  /** Set if a client connection speaks the driver protocol. */
  #driver: DriverStream | null = null;
  /** Set on the side of the requests, once they have shown their protocol. */
  #protocol: 'resp' | 'http' | null = null;
  #resp: RespStream | null = null;
  #postgres: PostgresStream | null = null;
  /** The direction that dialled. */
  readonly #requests: PeerStream;

  /** @param requests For the answering side: the other direction of its connection. */
  constructor(kind: StreamKind, requests?: PeerStream) {
    this.kind = kind;
    this.#requests = requests ?? this;
    this.#side = kind.startsWith('peer') ? null : kind.endsWith('request') ? 'request' : 'answer';
    this.#preambleLeft = kind === 'peer-dialled' ? PREAMBLE.length : 0;
  }

  /** Joins two consecutive messages. */
  join(first: LabelledMessage, second: LabelledMessage): LabelledMessage {
    assert(this.#side !== null, 'frames are whole messages');
    const parts = first.parts && second.parts && [...first.parts, ...second.parts];
    return this.#textMessage(first.raw + second.raw, this.#side, parts);
  }

  /** The messages that these bytes complete, oldest first. */
  push(bytes: Uint8Array): LabelledMessage[] {
    this.#pushed += bytes.length;
    if (this.#side !== null) {
      const mayBeDriver = this.#pushed === bytes.length && !this.kind.startsWith('own');
      if (mayBeDriver && bytes[0] === DRIVER_PREAMBLE[0]) this.#driver = new DriverStream(this.#side);
      const text = this.#driver?.push(bytes) ?? fromUtf8(bytes);
      return [this.#textMessage(text, this.#side, this.#partsOf(bytes, text))];
    }
    if (this.#isDamaged) return [this.#damaged('follows damaged bytes')];
    const skipped = Math.min(this.#preambleLeft, bytes.length);
    this.#preambleLeft -= skipped;
    this.#end += skipped;
    // Copy the bytes: the frame reader keeps them, but they are only valid during this call.
    this.#reader.push(bytes.slice(skipped));
    const messages: LabelledMessage[] = [];
    try {
      for (let body = this.#reader.next(); body !== null; body = this.#reader.next()) {
        this.#end += FRAME_HEADER_BYTES + body.length;
        for (const frame of decodePeerFrames(body))
          messages.push({ ...labelPeerFrame(frame), end: this.#end, raw: '' });
      }
    } catch (error) {
      if (!(error instanceof EnvelopeError)) throw error;
      this.#isDamaged = true;
      messages.push(this.#damaged(error.message));
    }
    return messages;
  }

  #partsOf(bytes: Uint8Array, text: string): string[] | undefined {
    if (this.#driver instanceof DriverStream)
      return text
        .split(/\r\n(?=#\d+ |$)/)
        .slice(0, -1)
        .map((line) => shortLine(line));
    const requests = this.#requests;
    if (requests === this && this.#pushed === bytes.length && /^\*\d+\r\n\$/.test(text))
      this.#protocol = 'resp';
    if (requests === this && this.#pushed === bytes.length && PostgresStream.startsWith(bytes))
      this.#postgres = new PostgresStream(null);
    if (requests.#postgres !== null) {
      this.#postgres ??= new PostgresStream(requests.#postgres);
      return this.#postgres.push(bytes);
    }
    if (requests.#protocol !== 'resp') return undefined;
    this.#resp ??= new RespStream(requests === this ? null : requests.#resp);
    return this.#resp.push(bytes) ?? undefined;
  }

  #textMessage(whole: string, kind: 'request' | 'answer', found?: readonly string[]): LabelledMessage {
    const raw = whole.slice(0, RAW_LENGTH_MAX);
    if (kind === 'request' && this.#protocol === null && isHttpRequest(raw)) this.#protocol = 'http';
    const parts = this.#requests.#protocol === 'http' ? httpParts(raw) : found;
    const label = labelClientBytes(raw, kind);
    // The source of a script would hide the keys after it.
    const isRespCommand = kind === 'request' && this.#protocol === 'resp' && parts?.[0] !== undefined;
    const isSql = this.#postgres !== null && parts?.[0] !== undefined;
    const text = isRespCommand || isSql ? shortLine(parts.join(' ⏎ ')) : label.text;
    return { ...label, text, ...(parts && { parts }), end: this.#pushed, raw };
  }

  #damaged(text: string): LabelledMessage {
    return { kind: 'damaged', isReply: false, term: 0, name: 'damaged', text, end: this.#pushed, raw: '' };
  }
}
