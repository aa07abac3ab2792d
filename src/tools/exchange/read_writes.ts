/** Turns an input into writes. Its first character decides the format: JSON starts with `{` or `[`. */

import { decodeInput } from './decode_input.ts';
import { Input } from './input.ts';
import { entryOf, importedObject } from './json_format.ts';
import { jsonObjects } from './json_objects.ts';
import { definitionExchanges, exchanges } from './read_kinds.ts';
import { commandsOfEntry, RecordError, toBuffer, type Write } from './record.ts';
import { redisWrites } from './redis_format.ts';

/** @param keyField The value of `--key`. @throws RecordError */
export async function* readWrites(
  chunks: AsyncIterable<Buffer>,
  keyField: string | null,
): AsyncGenerator<Write> {
  const input = new Input(decodeInput(chunks));
  const first = await input.peek();
  if (first === '{' || first === '[') {
    for await (const object of jsonObjects(input)) {
      const isMarked = ({ marker }: { marker: string }): boolean =>
        keyField === null && object.fields.has(marker);
      const definitions = definitionExchanges().find(isMarked);
      const kind = definitions ?? exchanges().find(isMarked);
      const commands =
        kind === undefined
          ? commandsOfEntry(entryOf(object, keyField))
          : [kind.importCommand(importedObject(object)).map(toBuffer)];
      for (const words of commands.slice(0, -1)) yield { line: object.line, words, isPartial: true };
      yield { line: object.line, words: commands[commands.length - 1], ...(definitions && { definitions }) };
    }
    return;
  }
  for await (const write of redisWrites(input)) {
    if (keyField !== null)
      throw new RecordError(write.line, '--key is for JSON, but these are Redis commands');
    yield write;
  }
}
