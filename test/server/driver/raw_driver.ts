/** A client of the driver protocol that sends exactly the given requests, for tests of the node. */
import { fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import type { Connection } from '../../../src/io/network.ts';
import { ErrorCode, type Response } from '../../../src/wire/envelopedb_pb.ts';
import { FrameReader, PREAMBLE, RESPONSE_BYTES_MAX } from '../../../src/wire/frame_reader.ts';
import { decodeResponse, encodeRequest, type RequestInit } from '../../../src/wire/messages.ts';
import type { ServerRig } from '../rig.ts';

// biome-ignore lint/suspicious/noExplicitAny: each test knows the shape of its messages
type Plain = any;

const CODE_NAMES = new Map(Object.entries(ErrorCode).map(([name, code]) => [code as number, name]));

/** A message with bytes as text, numbers for 64-bit integers, and `{ [case]: value }` for a choice. */
function plain(value: Plain): Plain {
  if (value instanceof Uint8Array) return fromUtf8(value);
  if (typeof value === 'bigint') return Number(value);
  if (typeof value !== 'object') return value;
  if (Array.isArray(value)) return value.map(plain);
  if ('case' in value) return value.case === undefined ? null : { [value.case]: plain(value.value) };
  const { $typeName, ...fields } = value;
  if ('kind' in fields) return plain(fields.kind);
  if ('retryable' in fields) return { ...fields, code: CODE_NAMES.get(fields.code) };
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, plain(field)]));
}

export function operationOn(key: string, kind: string, value: Plain = {}): Plain {
  return { key: utf8(key), kind: { case: kind, value } };
}

export function ask(kind: string, value: Plain = {}, more: RequestInit = {}): RequestInit {
  return { body: { case: kind, value }, ...more } as RequestInit;
}

export const get = (key: string, more = {}) => ask('operation', operationOn(key, 'get'), more);
export const put = (key: string, value: string, more = {}) =>
  ask('operation', operationOn(key, 'put', { value: utf8(value) }), more);
export const increment = (key: string, more = {}) =>
  ask('operation', operationOn(key, 'increment', { by: 1n }), more);
export const command = (words: string, more = {}) =>
  ask('command', { words: words.split(' ').map(utf8) }, more);

export class RawDriver {
  readonly connection: Connection;
  /** The responses that no test has taken yet. */
  readonly received: Response[] = [];
  isClosed = false;
  welcome: Plain;
  readonly #rig: ServerRig;
  #lastId = 0;

  /** @param hello Null sends nothing at all. */
  constructor(rig: ServerRig, id: number, hello: Plain = {}) {
    const frames = new FrameReader();
    const onClose = (): void => {
      this.isClosed = true;
    };
    this.#rig = rig;
    this.connection = rig.dial(id, {
      onData: (bytes) => {
        frames.push(bytes);
        for (
          let frame = frames.next(RESPONSE_BYTES_MAX);
          frame !== null;
          frame = frames.next(RESPONSE_BYTES_MAX)
        ) {
          if (typeof frame === 'string') throw new Error(frame);
          this.received.push(decodeResponse(frame));
        }
      },
      onEnd: onClose,
      onClose,
    });
    if (hello === null) return;
    this.connection.write(PREAMBLE);
    this.welcome = this.call(ask('hello', { version: 1, ...hello }));
  }

  send(request: RequestInit): number {
    const id = request.id ?? ++this.#lastId;
    this.connection.write(encodeRequest({ ...request, id }));
    return id;
  }

  /** The next response with this id if it has arrived, otherwise undefined. */
  poll(id: number): Plain {
    const at = this.received.findIndex((response) => response.id === id);
    return at < 0 ? undefined : plain(this.received.splice(at, 1)[0].body);
  }

  next(id: number): Plain {
    for (let ms = 0; ms < 30_000; ms++) {
      const body = this.poll(id);
      if (body !== undefined) return body;
      this.#rig.run(1);
    }
    throw new Error(`no response to request ${id}`);
  }

  call(request: RequestInit): Plain {
    return this.next(this.send(request));
  }

  /** Opens a session, and returns a function that makes the `once` of a request. */
  open(idleMs = 0) {
    const session = BigInt(this.call(ask('openSession', { idleMs })).result.number);
    const once = (lane: number, number: number, repeated = false) => ({
      once: { session, lane, number: BigInt(number), repeated },
    });
    return Object.assign(once, { session });
  }
}
