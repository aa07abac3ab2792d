/** Turns an input into writes. Its first character decides the format: JSON starts with `{` or `[`. */
import { decodeInput } from './decode_input.ts';
import { Input } from './input.ts';
import { entryOf } from './json_format.ts';
import { jsonObjects } from './json_objects.ts';
import { RecordError, setCommand, type Write } from './record.ts';
import { redisWrites } from './redis_format.ts';
import { PART, vectorRecordOf } from './vector_json.ts';
import { vectorCommand } from './vector_record.ts';

/** @param keyField The value of `--key`. @throws RecordError */
export async function* readWrites(
  chunks: AsyncIterable<Buffer>,
  keyField: string | null,
): AsyncGenerator<Write> {
  const input = new Input(decodeInput(chunks));
  const first = await input.peek();
  if (first === '{' || first === '[') {
    for await (const object of jsonObjects(input)) {
      const isVector = keyField === null && object.fields.has(PART);
      const words = isVector ? vectorCommand(vectorRecordOf(object)) : setCommand(entryOf(object, keyField));
      yield { line: object.line, words };
    }
    return;
  }
  for await (const write of redisWrites(input)) {
    if (keyField !== null)
      throw new RecordError(write.line, '--key is for JSON, but these are Redis commands');
    yield write;
  }
}
