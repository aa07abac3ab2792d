/** Counts the fields of a long request before it is decoded, since millions of tiny ones would hold the event loop. */
import { type DescField, type DescMessage, ScalarType } from '@bufbuild/protobuf';
import { BinaryReader, WireType } from '@bufbuild/protobuf/wire';
import { RequestSchema } from './envelopedb_pb.ts';

export const FIELDS_MAX = 140_000;
const FLOAT_BYTES = 4;

/** Returns the id of a request with more than `FIELDS_MAX` fields, otherwise null. @throws Error if it is malformed. */
export function idIfTooManyFields(message: Uint8Array): number | null {
  // Each field takes at least two bytes.
  if (message.length <= 2 * FIELDS_MAX) return null;
  let fields = 0;
  let id = 0;
  const count = (schema: DescMessage, bytes: Uint8Array): void => {
    const reader = new BinaryReader(bytes);
    while (reader.pos < reader.len && ++fields <= FIELDS_MAX) {
      const [number, type] = reader.tag();
      if (type === WireType.StartGroup) throw new Error('a request has no groups');
      const field = schema.fields.find((one) => one.number === number);
      const isDelimited = type === WireType.LengthDelimited;
      // The library reads a field by its declared type. With another type in the tag, it would see what is skipped here.
      if (field !== undefined && !hasWireType(field, type))
        throw new Error(`field ${field.name} has the wrong type`);
      if (schema === RequestSchema && field?.name === 'id') id = reader.uint32();
      else if (field?.message !== undefined) count(field.message, reader.bytes());
      else if (isDelimited && field?.scalar === ScalarType.FLOAT)
        fields += reader.bytes().length / FLOAT_BYTES;
      // A scalar or unknown field counts once, whatever its length.
      else reader.skip(type);
    }
  };
  count(RequestSchema, message);
  return fields > FIELDS_MAX ? id : null;
}

/** Requests have no other fixed-width fields than lists of floats, which may be packed or not. */
function hasWireType({ message, scalar }: DescField, type: WireType): boolean {
  if (scalar === ScalarType.FLOAT) return type === WireType.Bit32 || type === WireType.LengthDelimited;
  const isDelimited = message !== undefined || scalar === ScalarType.BYTES || scalar === ScalarType.STRING;
  return type === (isDelimited ? WireType.LengthDelimited : WireType.Varint);
}
