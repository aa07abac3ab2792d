/** Describes one direction of a driver's connection, by the id and the kind of each frame. */
import { ErrorCode, type Request, type Response } from '../../src/wire/envelopedb_pb.ts';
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
  const name = `#${id} ${body.case === 'operation' ? body.value.kind.case : body.case}`;
  return once === undefined
    ? name
    : `${name} ${once.repeated ? 'again ' : ''}as ${once.number} in lane ${once.lane}`;
}

function describeResponse({ id, body }: Response): string {
  if (body.case !== 'error') return `#${id} ${body.case}`;
  const [name] = Object.entries(ErrorCode).find(([, code]) => code === body.value.code) ?? [];
  return `#${id} ${name}${body.value.mayHaveApplied ? ', may have applied' : ''}`;
}
