/**
 * Encoders for the messages that are frequent or can have very many parts. The library takes 7 µs to encode a put and
 * 3 to 5 µs for the result of a get. Tests compare these encoders with the library's.
 */
import { create, type MessageInitShape, toBinary } from '@bufbuild/protobuf';
import { VarintReader } from '../codec/varint.ts';
import type { BackwardWriter } from './backward_writer.ts';
import {
  type ChangesSchema,
  ErrorSchema,
  type OperationSchema,
  type PageSchema,
  type RelaySchema,
  type RequestSchema,
  type ResponseSchema,
  type ResultSchema,
  type ValueSchema,
} from './envelopedb_pb.ts';

export type RequestInit = MessageInitShape<typeof RequestSchema>;
export type ResponseInit = MessageInitShape<typeof ResponseSchema>;
export type ResultInit = MessageInitShape<typeof ResultSchema>;
export type ValueInit = MessageInitShape<typeof ValueSchema>;
export type ErrorInit = MessageInitShape<typeof ErrorSchema>;

/** The field numbers of a `Value` in a list, and of the list in its `Value`. */
export const ITEM_FIELD = 1;
export const LIST_FIELDS = { list: 6, map: 7 } as const;

/** The `Value` of a response, put together beforehand from `encodeItem` and `encodeListHead`. */
export class EncodedValue {
  readonly kind = { case: undefined };
  readonly bytes: Uint8Array;

  /** @param item The value as the item of a list. */
  constructor(item: Uint8Array) {
    const afterTag = new VarintReader(item, 1);
    afterTag.read();
    this.bytes = item.subarray(afterTag.offset);
  }
}

/** Writes a get, a put or a usual relay. Returns false, having written nothing, for any other request. */
export function writeRequest(writer: BackwardWriter, request: RequestInit): boolean {
  const { id, timeoutMs, once, consistency, body } = request;
  if (consistency !== undefined) return false;
  const isWritten =
    body?.case === 'operation'
      ? writeOperation(writer, body.value)
      : body?.case === 'relay' && writeRelay(writer, body.value);
  if (!isWritten) return false;
  if (once !== undefined) {
    const before = writer.length;
    if (once.repeated) writer.integer(4, 1);
    if (once.number) writer.integer(3, once.number);
    if (once.lane) writer.integer(2, once.lane);
    if (once.session) writer.integer(1, once.session);
    writer.enclose(3, before);
  }
  if (timeoutMs) writer.integer(2, timeoutMs);
  if (id) writer.integer(1, id);
  return true;
}

function writeOperation(
  writer: BackwardWriter,
  { bucket, key, kind }: MessageInitShape<typeof OperationSchema>,
): boolean {
  if (kind?.case === 'put' && kind.value.condition?.case === undefined && kind.value.ticket === undefined) {
    const { value, ttlMs } = kind.value;
    if (ttlMs) writer.integer(2, ttlMs);
    if (value?.length) writer.bytes(1, value);
    writer.enclose(4, 0);
  } else if (kind?.case === 'get') writer.enclose(3, 0);
  else return false;
  if (key?.length) writer.bytes(2, key);
  if (bucket) writer.text(1, bucket);
  writer.enclose(5, 0);
  return true;
}

function writeRelay(writer: BackwardWriter, relay: MessageInitShape<typeof RelaySchema>): boolean {
  const { bucket, input, resp3, spareMs, settings, watched, sources, anchor, checksOnly } = relay;
  if (watched?.length || sources?.length || anchor?.length || checksOnly) return false;
  if (relay.arrival) writer.text(11, relay.arrival);
  if (relay.tracks) writer.integer(10, 1);
  if (settings?.length) writer.bytes(5, settings);
  if (spareMs) writer.integer(4, spareMs);
  if (resp3) writer.integer(3, 1);
  if (input?.length) writer.bytes(2, input);
  if (bucket) writer.text(1, bucket);
  writer.enclose(19, 0);
  return true;
}

/** Returns false, having written nothing, for a response that is left to the library. */
export function writeResponse(writer: BackwardWriter, { id, body }: ResponseInit): boolean {
  switch (body?.case) {
    case 'result':
      writeResult(writer, 2, body.value);
      break;
    case 'transaction':
      for (const result of reversed(body.value.results)) writeResult(writer, 2, result);
      if (body.value.succeeded) writer.integer(1, 1);
      writer.enclose(4, 0);
      break;
    case 'page':
      writePage(writer, body.value);
      break;
    case 'changes':
      writeChanges(writer, body.value);
      break;
    case 'hits':
      for (const { name, score, value } of reversed(body.value.hits)) {
        const before = writer.length;
        if (value?.length) writer.bytes(3, value);
        if (score !== undefined && !Object.is(score, 0)) writer.double(2, score);
        if (name?.length) writer.bytes(1, name);
        writer.enclose(1, before);
      }
      writer.enclose(7, 0);
      break;
    case 'reply':
      if (body.value instanceof EncodedValue) writer.bytes(8, body.value.bytes);
      else writeValue(writer, 8, body.value);
      break;
    case 'relayed': {
      const { replies, status, bucket, watched, anchor, touched, arrival } = body.value;
      if (status || bucket || watched?.length || anchor?.length || touched) return false;
      if (arrival) writer.text(7, arrival);
      for (const reply of reversed(replies)) writer.bytes(1, reply);
      writer.enclose(12, 0);
      break;
    }
    default:
      return false;
  }
  if (id) writer.integer(1, id);
  return true;
}

function writeResult(
  writer: BackwardWriter,
  field: number,
  { ok, value, revision, number }: ResultInit,
): void {
  const before = writer.length;
  if (number) writer.signed(4, number);
  if (revision) writer.integer(3, revision);
  if (value?.length) writer.bytes(2, value);
  if (ok) writer.integer(1, 1);
  writer.enclose(field, before);
}

function writePage(writer: BackwardWriter, { entries, next }: MessageInitShape<typeof PageSchema>): void {
  if (next !== undefined) writer.bytes(2, next);
  for (const { key, value } of reversed(entries)) {
    const before = writer.length;
    if (value !== undefined) writer.bytes(2, value);
    if (key?.length) writer.bytes(1, key);
    writer.enclose(1, before);
  }
  writer.enclose(5, 0);
}

function writeChanges(writer: BackwardWriter, page: MessageInitShape<typeof ChangesSchema>): void {
  if (page.position) writer.text(2, page.position);
  for (const { type, key, value, revision, collection } of reversed(page.changes)) {
    const before = writer.length;
    if (collection) writer.text(5, collection);
    if (revision) writer.integer(4, revision);
    if (value?.length) writer.bytes(3, value);
    if (key?.length) writer.bytes(2, key);
    if (type) writer.integer(1, type);
    writer.enclose(1, before);
  }
  writer.enclose(6, 0);
}

export function writeValue(writer: BackwardWriter, field: number, { kind }: ValueInit): void {
  const before = writer.length;
  switch (kind?.case) {
    case 'data':
      writer.bytes(1, kind.value);
      break;
    case 'text':
      writer.text(2, kind.value);
      break;
    case 'integer':
      writer.signed(3, kind.value);
      break;
    case 'real':
      writer.double(4, kind.value);
      break;
    case 'flag':
      writer.integer(5, Number(kind.value));
      break;
    case 'list':
    case 'map':
      for (const item of reversed(kind.value.items)) writeValue(writer, ITEM_FIELD, item);
      writer.enclose(LIST_FIELDS[kind.case], before);
      break;
    case 'error':
      writer.bytes(8, toBinary(ErrorSchema, create(ErrorSchema, kind.value)));
      break;
  }
  writer.enclose(field, before);
}

function reversed<Item>(items: readonly Item[] | undefined): Item[] {
  return items?.toReversed() ?? [];
}
