/**
 * The peer protocol: frames (`codec/frame.ts`) of MessagePack arrays whose first element is the kind. The dialling node
 * sends messages and requests. The accepting node sends only pongs, responses, a refusal, or a goodbye.
 *
 * Short frames may be **bundled**: their bodies follow one another under one header.
 *
 * A frame may gain fields at its end, since nodes ignore unknown ones.
 *
 * The dialling node starts with `PREAMBLE`, whose first byte no client protocol uses, and then a `hello`. With a cluster
 * secret, challenges and proofs come between the two; see `security.ts`. Discovery sends an inquiry in place of the hello.
 * Either may begin an exchange of keys; see `key_exchange.ts`.
 */

import { EnvelopeError } from '../../base/errors.ts';
import { FrameReader, writeFrame } from '../../codec/frame.ts';
import { packIntoSharedBuffer } from '../../codec/message_pack.ts';
import { unpackAll } from '../../codec/message_pack_reader.ts';
import { distance, NUMBERS, type Origin } from '../../kv/requests/origin.ts';
import { ANSWER_BYTES_MAX } from '../../kv/requests/request.ts';
import { DEFAULT_LIMITS } from '../../protocol/command.ts';
import type { NodeId } from '../../raft/message.ts';
import type { Dialled } from '../options/security.ts';
import { INQUIRY, INQUIRY_ANSWER, type Inquiry, type InquiryAnswer } from './inquiry.ts';
import type { Offer } from './key_exchange.ts';
import type { LastRead } from './last_read.ts';

/** NUL, "EDB", then the version of the peer protocol. */
export const PREAMBLE: Uint8Array = new Uint8Array([0x00, 0x45, 0x44, 0x42, 0x03]);

export { PEER_REVISION } from '../../base/peer_revision.ts';

export const FrameKind = {
  Hello: 0,
  Raft: 1,
  Ping: 4,
  Pong: 5,
  Snapshot: 6,
  RequestBatch: 7,
  Outcome: 8,
  PubSub: 9,
  Tally: 10,
  Refused: 16,
  Goodbye: 17,
  TurnedAway: 18,
  Challenge: 19,
  Proof: 20,
  Inquiry: 21,
  InquiryAnswer: 22,
  KeyProof: 23,
} as const;

/** The frame size limit: the largest value or result, plus room for its envelope. */
export function frameBytesMax(valueBytesMax: number): number {
  // Another node may have a higher value limit than this one.
  return Math.max(2 * valueBytesMax, 2 * DEFAULT_LIMITS.valueBytes, ANSWER_BYTES_MAX) + 4 * 1024 * 1024;
}

export interface Hello {
  readonly kind: 'hello';
  /** The cluster's number. Nodes of different clusters refuse each other. */
  readonly cluster: number;
  readonly from: NodeId;
  readonly to: NodeId;
  /** The sender's address, which the receiver may not know yet. */
  readonly address: string;
  /** The identity of the sender's data directory. */
  readonly identity: number;
  /** See `PEER_REVISION`. */
  readonly revision: number;
  /** The list that `cluster` was computed from. Empty if the sender joined later. */
  readonly founders: string;
  readonly offer?: Offer;
}

/** The refusals on which the refused node acts. */
export type RefusalReason = 'no-proof' | 'removed';

/** An encoded message, request or result. */
type Fields = readonly unknown[];

/** Batch ids, both ends included. */
export type IdRange = readonly [first: number, last: number];

export type PeerFrame =
  | Hello
  | { readonly kind: 'raft'; readonly group: number; readonly message: Fields }
  /** Requests that execute in order; see `batch_frames.ts`. */
  | {
      readonly kind: 'batch';
      readonly group: number;
      readonly id: number;
      readonly requests: readonly Fields[];
      /** The only term in which its writes may be proposed; see `received_batches.ts`. */
      readonly term?: number | undefined;
      /** In a fence: the batches that the sender has given up. */
      readonly abandoned?: IdRange | undefined;
      /** What the batch's entries are to name. A fence has none. */
      readonly origin?: Origin | undefined;
    }
  | {
      readonly kind: 'outcome';
      readonly group: number;
      readonly id: number;
      readonly results: readonly Fields[];
      readonly refusal: Fields | null;
      /** False if more results of the same batch follow. */
      readonly isLast: boolean;
    }
  /** A group's transfer of state, or a message of the bus. `isUrgent` only chooses the link, and is not sent. */
  | {
      readonly kind: 'snapshot';
      readonly group: number;
      readonly message: Fields;
      readonly isUrgent?: boolean;
    }
  /** Messages and other questions about subscribers, and their answers; see `server/features/pubsub`. */
  | {
      readonly kind: 'pubsub';
      readonly sender: number;
      readonly id: number;
      readonly questions: readonly Fields[];
      /** The number of the sender's last message up to here. */
      readonly last: number;
    }
  | { readonly kind: 'tally'; readonly id: number; readonly answers: readonly Fields[] }
  /** Refuses a hello permanently. */
  | { readonly kind: 'refused'; readonly why: string }
  /** Refuses a hello for now. A dialler sends it to an acceptor that it does not trust. */
  | { readonly kind: 'turned-away'; readonly why: string; readonly reason?: RefusalReason }
  /** The last frame on each inbound connection of a node that shuts down. */
  | { readonly kind: 'goodbye'; readonly lastRead: LastRead }
  /** The dialler's has `to`, since a node without an id could not check the proof otherwise. */
  | { readonly kind: 'challenge'; readonly nonce: string; readonly to?: Dialled }
  | { readonly kind: 'inquiry'; readonly inquiry: Inquiry; readonly offer?: Offer }
  /** The acceptor's has an offer. */
  | { readonly kind: 'key-proof'; readonly proof: string; readonly offer?: Offer }
  | { readonly kind: 'inquiry-answer'; readonly answer: InquiryAnswer }
  | { readonly kind: 'proof'; readonly proof: string }
  | { readonly kind: 'ping' }
  | { readonly kind: 'pong'; readonly revision: number };

export type Tally = PeerFrame & { readonly kind: 'tally' };

export function encodePeerFrame(frame: PeerFrame): Uint8Array {
  return writeFrame(packIntoSharedBuffer(fieldsOf(frame)));
}

/** Cuts a peer's byte stream into frames. */
export class PeerFrameReader {
  readonly #reader: FrameReader;
  #bundle: readonly PeerFrame[] = [];
  #at = 0;

  constructor(bodyBytesMax: number) {
    this.#reader = new FrameReader(bodyBytesMax);
  }

  push(bytes: Uint8Array): void {
    this.#reader.push(bytes);
  }

  /** Null if more bytes are needed. @throws EnvelopeError `FRAME` or `FORMAT`; the reader must not be used further. */
  next(): PeerFrame | null {
    if (this.#at === this.#bundle.length) {
      const body = this.#reader.next();
      this.#bundle = body === null ? [] : decodePeerFrames(body);
      this.#at = 0;
      if (body === null) return null;
    }
    return this.#bundle[this.#at++];
  }
}

/** @throws EnvelopeError `FORMAT` when the body is not a peer frame or a bundle of them. */
export function decodePeerFrames(body: Uint8Array): PeerFrame[] {
  let bundle: unknown[];
  try {
    bundle = unpackAll(body);
  } catch (error) {
    throw malformed(error instanceof Error ? error.message : String(error));
  }
  if (bundle.length === 0) throw malformed('it is empty');
  return bundle.map(frameOf);
}

function frameOf(fields: unknown): PeerFrame {
  if (!Array.isArray(fields)) throw malformed('not an array');
  // An array pattern would allocate an iterator and its results for every frame.
  const { 0: kind, 1: a, 2: b, 3: c, 4: d, 5: e, 6: f, 7: g, 8: h } = fields as unknown[];
  switch (kind) {
    case FrameKind.Hello:
      return {
        kind: 'hello',
        cluster: unsigned(a),
        from: unsigned(b),
        to: unsigned(c),
        address: text(d),
        identity: unsigned(e),
        revision: unsigned(f),
        founders: text(g),
        ...offerIn(h),
      };
    case FrameKind.Raft:
      return { kind: 'raft', group: unsigned(a), message: array(b) };
    case FrameKind.Snapshot:
      return { kind: 'snapshot', group: unsigned(a), message: array(b) };
    case FrameKind.RequestBatch:
      if (array(c).length === 0) throw malformed('a batch is empty');
      return {
        kind: 'batch',
        group: unsigned(a),
        id: unsigned(b),
        requests: array(c).map(array),
        term: d === undefined ? undefined : unsigned(d),
        abandoned: e === undefined || g !== undefined ? undefined : [unsigned(e), unsigned(f)],
        origin: g === undefined ? undefined : originOf(unsigned(e), unsigned(f), unsigned(g)),
      };
    case FrameKind.Outcome: {
      const [results, refusal] = [array(c).map(array), d === null ? null : array(d)];
      return { kind: 'outcome', group: unsigned(a), id: unsigned(b), results, refusal, isLast: e === true };
    }
    case FrameKind.PubSub:
      return {
        kind: 'pubsub',
        sender: unsigned(a),
        id: unsigned(b),
        questions: array(c).map(array),
        last: unsigned(d),
      };
    case FrameKind.Tally:
      return { kind: 'tally', id: unsigned(a), answers: array(b).map(array) };
    case FrameKind.Refused:
      return { kind: 'refused', why: text(a) };
    case FrameKind.TurnedAway:
      return {
        kind: 'turned-away',
        why: text(a),
        ...((b === 'no-proof' || b === 'removed') && { reason: b }),
      };
    case FrameKind.Goodbye:
      return { kind: 'goodbye', lastRead: lastRead(array(a)) };
    case FrameKind.Challenge:
      if (b === undefined) return { kind: 'challenge', nonce: text(a) };
      return { kind: 'challenge', nonce: text(a), to: typeof b === 'string' ? b : unsigned(b) };
    case FrameKind.Inquiry:
      return { kind: 'inquiry', inquiry: INQUIRY.decode(a), ...offerIn(b) };
    case FrameKind.KeyProof:
      return { kind: 'key-proof', proof: text(a), ...offerIn(b) };
    case FrameKind.InquiryAnswer:
      return { kind: 'inquiry-answer', answer: INQUIRY_ANSWER.decode(a) };
    case FrameKind.Proof:
      return { kind: 'proof', proof: text(a) };
    case FrameKind.Ping:
      return { kind: 'ping' };
    case FrameKind.Pong:
      return { kind: 'pong', revision: unsigned(a) };
    default:
      throw malformed(`unknown kind ${String(kind)}`);
  }
}

export function fieldsOf(frame: PeerFrame): unknown[] {
  switch (frame.kind) {
    case 'hello': {
      const { cluster, from, to, address, identity, revision, founders } = frame;
      return [
        FrameKind.Hello,
        cluster,
        from,
        to,
        address,
        identity,
        revision,
        founders,
        ...offerFields(frame),
      ];
    }
    case 'raft':
      return [FrameKind.Raft, frame.group, frame.message];
    case 'snapshot':
      return [FrameKind.Snapshot, frame.group, frame.message];
    case 'batch': {
      const { group, id, requests, term, abandoned, origin } = frame;
      if (term === undefined) return [FrameKind.RequestBatch, group, id, requests];
      if (origin !== undefined)
        return [
          FrameKind.RequestBatch,
          group,
          id,
          requests,
          term,
          origin.sender,
          origin.number,
          origin.settled,
        ];
      if (abandoned === undefined) return [FrameKind.RequestBatch, group, id, requests, term];
      return [FrameKind.RequestBatch, group, id, requests, term, ...abandoned];
    }
    case 'outcome':
      return [FrameKind.Outcome, frame.group, frame.id, frame.results, frame.refusal, frame.isLast];
    case 'pubsub':
      return [FrameKind.PubSub, frame.sender, frame.id, frame.questions, frame.last];
    case 'tally':
      return [FrameKind.Tally, frame.id, frame.answers];
    case 'refused':
      return [FrameKind.Refused, frame.why];
    case 'turned-away':
      return [FrameKind.TurnedAway, frame.why, ...(frame.reason ? [frame.reason] : [])];
    case 'goodbye':
      return [FrameKind.Goodbye, [...frame.lastRead].flat()];
    case 'challenge':
      return [FrameKind.Challenge, frame.nonce, ...(frame.to === undefined ? [] : [frame.to])];
    case 'inquiry':
      return [FrameKind.Inquiry, INQUIRY.encode(frame.inquiry), ...offerFields(frame)];
    case 'key-proof':
      return [FrameKind.KeyProof, frame.proof, ...offerFields(frame)];
    case 'inquiry-answer':
      return [FrameKind.InquiryAnswer, INQUIRY_ANSWER.encode(frame.answer)];
    case 'proof':
      return [FrameKind.Proof, frame.proof];
    case 'ping':
      return [FrameKind.Ping];
    case 'pong':
      return [FrameKind.Pong, frame.revision];
  }
}

function offerFields({ offer }: { readonly offer?: Offer }): unknown[] {
  return offer === undefined ? [] : [[offer.key, offer.nonce, offer.vouchers]];
}

function offerIn(value: unknown): { readonly offer?: Offer } {
  if (!Array.isArray(value)) return {};
  const [key, nonce, vouchers] = value;
  return { offer: { key: text(key), nonce: text(nonce), vouchers: array(vouchers).map(text) } };
}

function originOf(sender: number, number: number, settled: number): Origin {
  if (Math.max(sender, number, settled) >= NUMBERS || distance(settled, number) < 0)
    throw malformed('an origin is out of range');
  return { sender, number, settled, predictions: null };
}

function unsigned(value: unknown): number {
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || value < 0) {
    throw malformed('a field is not an unsigned integer');
  }
  return value;
}

function text(value: unknown): string {
  if (typeof value !== 'string') throw malformed('a field is not a text');
  return value;
}

function array(value: unknown): readonly unknown[] {
  if (!Array.isArray(value)) throw malformed('a field is not an array');
  return value;
}

/** Decodes the last request id read for each group, from the list `[group, id, group, id, ...]`. */
function lastRead(fields: readonly unknown[]): LastRead {
  if (fields.length % 2 !== 0) throw malformed('a group has no id');
  const last = new Map<number, number>();
  for (let at = 0; at < fields.length; at += 2) last.set(unsigned(fields[at]), unsigned(fields[at + 1]));
  if (2 * last.size !== fields.length) throw malformed('a group is named twice');
  return last;
}

/** Matches the errors for a malformed frame or a malformed message inside one. */
export function isFormatError(error: unknown): error is EnvelopeError {
  return error instanceof Error && (error as Partial<EnvelopeError>).code === 'FORMAT';
}

function malformed(what: string): EnvelopeError {
  return new EnvelopeError('FORMAT', `a peer frame is malformed: ${what}`);
}

export type Question = PeerFrame & { readonly kind: 'batch' };

export type Response = PeerFrame & { readonly kind: 'outcome' };
