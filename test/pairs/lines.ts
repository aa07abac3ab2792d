/** Connections in RESP and in the driver protocol, which give their replies in one form. Strings are Latin-1. */
import type { Connection, Network } from '../../src/io/network.ts';
import { ErrorCode, type Value, type Error as WireError } from '../../src/wire/envelopedb_pb.ts';
import { FrameReader, PREAMBLE, RESPONSE_BYTES_MAX } from '../../src/wire/frame_reader.ts';
import { decodeResponse, encodeRequest, type RequestInit } from '../../src/wire/messages.ts';

export type Words = readonly string[];

/** A double is a number, and an integer a bigint. */
export type Answer = null | string | number | bigint | boolean | Failure | Unordered | Answer[];

export class Failure {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** A map has names and values, alternating. */
export class Unordered {
  readonly type: 'map' | 'set';
  readonly items: Answer[];

  constructor(type: 'map' | 'set', items: Answer[]) {
    this.type = type;
    this.items = items;
  }
}

export const bytesOf = (word: string): Uint8Array => Buffer.from(word, 'latin1');
const textOf = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
const latin1Of = (text: string): string => Buffer.from(text).toString('latin1');

const PORT = 9000;
const DOUBLES: Record<string, number> = { inf: Number.POSITIVE_INFINITY, '-inf': Number.NEGATIVE_INFINITY };

export abstract class Line {
  readonly answers: Answer[] = [];
  isClosed = false;
  receivedBytes = 0;
  sentBytes = 0;
  protected readonly connection: Connection;

  constructor(network: Network, host: string) {
    const onClose = (): void => {
      this.isClosed = true;
    };
    const onData = (bytes: Uint8Array): void => {
      this.receivedBytes += bytes.length;
      this.onData(bytes);
    };
    this.connection = network.connect({ host, port: PORT }, { onData, onEnd: onClose, onClose });
  }

  abstract send(commands: readonly Words[]): void;
  /** Decodes what has arrived, if that is still to do. */
  finish(): void {}
  abstract get answered(): number;
  protected abstract onData(bytes: Uint8Array): void;

  close(): void {
    this.connection.close();
  }
}

export class RespLine extends Line {
  /** Keeps only the kind of each reply, so that a long one takes no memory here. */
  isDiscarding = false;
  #text = '';
  #awaitedLength = 0;
  readonly #open: { readonly mark: string; readonly items: Answer[]; missing: number }[] = [];

  get answered(): number {
    return this.answers.length;
  }

  send(commands: readonly Words[]): void {
    let text = '';
    for (const words of commands) {
      text += `*${words.length}\r\n`;
      for (const word of words) text += `$${word.length}\r\n${word}\r\n`;
    }
    this.sentBytes += text.length;
    this.connection.write(bytesOf(text));
  }

  protected onData(bytes: Uint8Array): void {
    this.#text += textOf(bytes);
    const text = this.#text;
    if (text.length < this.#awaitedLength) return;
    this.#awaitedLength = 0;
    let at = 0;
    for (let end = text.indexOf('\r\n'); end >= 0; end = text.indexOf('\r\n', at)) {
      const [mark, rest] = [text[at], text.slice(at + 1, end)];
      let next = end + 2;
      if (mark === '_' || (rest === '-1' && (mark === '$' || mark === '*'))) this.#add(null);
      else if (mark === '$' || mark === '=') {
        next += Number(rest) + 2;
        if (next > text.length) {
          this.#awaitedLength = next - at;
          break;
        }
        this.#add(text.slice(end + (mark === '=' ? '\r\ntxt:'.length : 2), next - 2));
      } else if (mark === '*' || mark === '%' || mark === '~' || mark === '>') {
        const missing = Number(rest) * (mark === '%' ? 2 : 1);
        if (missing > 0) this.#open.push({ mark, items: [], missing });
        else this.#add(listOf(mark, []));
      } else this.#add(scalarOf(mark, rest));
      at = next;
    }
    this.#text = text.slice(at);
  }

  #add(answer: Answer): void {
    const list = this.#open.at(-1);
    if (list === undefined) {
      this.answers.push(answer);
      return;
    }
    if (!this.isDiscarding || answer instanceof Failure) list.items.push(answer);
    if (--list.missing > 0) return;
    this.#open.pop();
    this.#add(listOf(list.mark, list.items));
  }
}

function listOf(mark: string, items: Answer[]): Answer {
  return mark === '%' || mark === '~' ? new Unordered(mark === '%' ? 'map' : 'set', items) : items;
}

function scalarOf(mark: string, text: string): Answer {
  if (mark === '+' || mark === '(') return text;
  if (mark === '-') return new Failure(text);
  if (mark === ':') return BigInt(text);
  if (mark === '#') return text === 't';
  if (mark === ',') return DOUBLES[text] ?? Number(text);
  throw new Error(`not a reply: ${JSON.stringify(mark + text.slice(0, 64))}`);
}

/** Sends what a driver's generic call sends: each command in a lane of its session, once it has one. */
export class DriverLine extends Line {
  session: bigint | null = null;
  readonly #frames = new FrameReader();
  /** The product's decoder would count as the node's work, so it runs later. */
  readonly #undecoded: Uint8Array[] = [];
  #lastId = 0;

  constructor(network: Network, host: string) {
    super(network, host);
    this.connection.write(PREAMBLE);
  }

  get answered(): number {
    return this.answers.length + this.#undecoded.length;
  }

  request(request: RequestInit): void {
    this.connection.write(encodeRequest({ ...request, id: ++this.#lastId } as RequestInit));
  }

  send(commands: readonly Words[]): void {
    const { session } = this;
    for (const words of commands)
      this.request({
        body: { case: 'command', value: { words: words.map(bytesOf), waitMs: 1000 } },
        ...(session !== null && { once: { session, lane: 0, number: BigInt(this.#lastId) } }),
      });
  }

  override finish(): void {
    for (const { body } of this.#undecoded.splice(0).map(decodeResponse)) {
      if (body.case === 'error') this.answers.push(failureOf(body.value));
      else if (body.case === 'reply') this.answers.push(answerOf(body.value));
      else this.answers.push(body.case === 'result' ? body.value.number : (body.case ?? null));
    }
  }

  protected onData(bytes: Uint8Array): void {
    this.#frames.push(bytes.slice());
    for (;;) {
      const frame = this.#frames.next(RESPONSE_BYTES_MAX);
      if (frame === null) return;
      if (typeof frame === 'string') throw new Error(frame);
      // Protobuf leaves out the id 0, which marks what nobody asked for.
      if (frame[0] === 0x08) this.#undecoded.push(frame);
    }
  }
}

function failureOf({ code, message }: WireError): Failure {
  return new Failure(`${code === ErrorCode.INTERNAL ? 'INTERNAL ' : ''}${latin1Of(message)}`);
}

function answerOf({ kind }: Value): Answer {
  switch (kind.case) {
    case 'data':
      return textOf(kind.value);
    case 'text':
      return latin1Of(kind.value);
    case 'error':
      return failureOf(kind.value);
    case 'list':
      return kind.value.items.map(answerOf);
    case 'map':
      return new Unordered('map', kind.value.items.map(answerOf));
    default:
      return kind.value ?? null;
  }
}
