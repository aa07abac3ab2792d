/** Describes one direction of a driver's connection, by the id, the kind and the keys of each frame. */
import { fromUtf8 } from '../../src/codec/bytes.ts';
import { ErrorCode, type Operation, type Request, type Response } from '../../src/wire/envelopedb_pb.ts';
import { FrameReader, RESPONSE_BYTES_MAX } from '../../src/wire/frame_reader.ts';
import { decodeRequest, decodeResponse } from '../../src/wire/messages.ts';

export class DriverStream {
  readonly #side: 'request' | 'answer';
  readonly #reader = new FrameReader();

  constructor(side: 'request' | 'answer') {
    this.#side = side;
  }

  /** Returns a line for each frame that these bytes complete. */
  push(bytes: Uint8Array): string {
    // The reader keeps the bytes, but they are only valid during this call.
    this.#reader.push(bytes.slice());
    let text = '';
    for (;;) {
      const frame = this.#reader.next(RESPONSE_BYTES_MAX);
      if (!(frame instanceof Uint8Array)) return text;
      text += `${this.#side === 'request' ? describeRequest(decodeRequest(frame)) : describeResponse(decodeResponse(frame))}\r\n`;
    }
  }
}

function describeRequest({ id, once, body }: Request): string {
  let name = `#${id} ${body.case === 'operation' ? describeOperation(body.value) : body.case}`;
  if (body.case === 'command') name += ` ${body.value.words.map((word) => fromUtf8(word)).join(' ')}`;
  if (body.case === 'transaction') name += ` [${body.value.success.map(describeOperation).join('; ')}]`;
  return once === undefined
    ? name
    : `${name} ${once.repeated ? 'again ' : ''}as ${once.number} in lane ${once.lane}`;
}

function describeOperation({ key, kind }: Operation): string {
  return `${kind.case} ${fromUtf8(key)}${kind.case === 'put' ? ` ${fromUtf8(kind.value.value)}` : ''}`;
}

function describeResponse({ id, body }: Response): string {
  if (body.case === 'result' && body.value.value.length > 0) return `#${id} ${fromUtf8(body.value.value)}`;
  if (body.case === 'transaction') return `#${id} ${body.value.succeeded ? 'committed' : 'a guard failed'}`;
  if (body.case !== 'error') return `#${id} ${body.case}`;
  const [name] = Object.entries(ErrorCode).find(([, code]) => code === body.value.code) ?? [];
  return `#${id} ${name}${body.value.mayHaveApplied ? ', may have applied' : ''}`;
}
