/** Encodes and decodes the messages of the driver protocol. Encoding returns a whole frame; decoding takes its message. */

import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import { slabBytes } from '../codec/slab.ts';
import { BackwardWriter } from './backward_writer.ts';
import { readRequest, readResponse } from './decoders.ts';
import {
  ITEM_FIELD,
  LIST_FIELDS,
  type RequestInit,
  type ResponseInit,
  type ValueInit,
  writeRequest,
  writeResponse,
  writeValue,
} from './encoders.ts';
import { type Request, RequestSchema, type Response, ResponseSchema } from './envelopedb_pb.ts';
import { LENGTH_BYTES } from './frame_reader.ts';

export type { RequestInit, ResponseInit };

const writer = new BackwardWriter();
const READ_OPTIONS = { readUnknownFields: false };

export function encodeRequest(request: RequestInit): Uint8Array {
  writer.reset();
  if (writeRequest(writer, request)) return writer.finish();
  return frameOf(toBinary(RequestSchema, create(RequestSchema, request)));
}

export function encodeResponse(response: ResponseInit): Uint8Array {
  writer.reset();
  if (writeResponse(writer, response)) return writer.finish();
  return frameOf(toBinary(ResponseSchema, create(ResponseSchema, response)));
}

/** A value as the item of a list: see `EncodedValue`. */
export function encodeItem(value: ValueInit): Uint8Array {
  writer.reset();
  writeValue(writer, ITEM_FIELD, value);
  return writer.finish().subarray(LENGTH_BYTES);
}

/** Like `encodeItem` for a list, without the bytes of its items, which follow. */
export function encodeListHead(kind: keyof typeof LIST_FIELDS, itemBytes: number): Uint8Array {
  writer.reset();
  for (const field of [LIST_FIELDS[kind], ITEM_FIELD]) writer.enclose(field, -itemBytes);
  return writer.finish().subarray(LENGTH_BYTES);
}

/** Byte fields are views of the message. @throws Error if it is malformed. */
export function decodeRequest(message: Uint8Array): Request {
  return readRequest(message) ?? fromBinary(RequestSchema, message, READ_OPTIONS);
}

/** Byte fields are views of the message. @throws Error if it is malformed. */
export function decodeResponse(message: Uint8Array): Response {
  return readResponse(message) ?? fromBinary(ResponseSchema, message, READ_OPTIONS);
}

function frameOf(message: Uint8Array): Uint8Array {
  const frame = slabBytes(LENGTH_BYTES + message.length);
  new DataView(frame.buffer, frame.byteOffset).setUint32(0, message.length);
  frame.set(message, LENGTH_BYTES);
  return frame;
}
