/** Parses one record of a history as JSON, without rounding its numbers and without dropping a duplicate field. */
import { duplicateField, endOfString } from './duplicate_field.ts';
import { HistoryFileError, type Place } from './history_field.ts';
import { DIGITS_SAFE, numberOf } from './long_number.ts';

const MANY_DIGITS = new RegExp(`[\\d.]{${DIGITS_SAFE + 1}}`);

/** A number that a double may not hold becomes a `LongNumber`. @throws HistoryFileError */
export function parseExactJson(text: string, place: number | Place): unknown {
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch (error) {
    if (/^[^{]*\s:(invoke|ok|fail|info)\s/.test(text)) {
      throw new HistoryFileError(
        place,
        '',
        "looks like Jepsen's log or history.txt: check its history.edn instead",
      );
    }
    // V8's line numbers count within this record, not within the file.
    const why = error instanceof Error ? error.message.replace(/ \(line .*\)$/, '') : String(error);
    throw new HistoryFileError(place, '', `is not JSON: ${why}`);
  }
  const twice = duplicateField(text);
  if (twice !== null) throw new HistoryFileError(place, twice, 'is there twice');
  // In Node 20, JSON.parse does not show a number's source. A second parse, with the numbers in quotes, does.
  if (MANY_DIGITS.test(text)) restoreNumbers(json, JSON.parse(quoteNumbers(text)));
  return json;
}

/** @param json Must be valid JSON. */
function quoteNumbers(json: string): string {
  const tokens = /"|-?\d[\d.eE+-]*/g;
  let quoted = '';
  let copied = 0;
  for (let token = tokens.exec(json); token !== null; token = tokens.exec(json)) {
    if (token[0] === '"') tokens.lastIndex = endOfString(json, token.index);
    else {
      quoted += `${json.slice(copied, token.index)}"${token[0]}"`;
      copied = tokens.lastIndex;
    }
  }
  return quoted + json.slice(copied);
}

/** Replaces the numbers in `json` by what `quoted` has in the same places. */
function restoreNumbers(json: unknown, quoted: unknown): void {
  const open = [[json, quoted]];
  for (let pair = open.pop(); pair !== undefined; pair = open.pop()) {
    const [parent, twin] = pair;
    if (typeof parent !== 'object' || parent === null) continue;
    for (const [name, value] of Object.entries(parent)) {
      const source: unknown = Reflect.get(Object(twin), name);
      if (typeof value === 'number') Reflect.set(parent, name, numberOf(String(source)));
      else if (typeof value === 'object') open.push([value, source]);
    }
  }
}
