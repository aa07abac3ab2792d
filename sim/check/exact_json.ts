/** Parses one record of a history as JSON, without rounding its numbers and without dropping a duplicate field. */
import { duplicateField } from './duplicate_field.ts';
import { HistoryFileError, type Place } from './history_field.ts';
import { DIGITS_SAFE, numberOf } from './long_number.ts';

const MANY_DIGITS = new RegExp(`[\\d.]{${DIGITS_SAFE + 1}}`);

/** A number that a double may not hold becomes a `LongNumber`. @throws HistoryFileError */
export function parseExactJson(text: string, place: number | Place): unknown {
  let json: unknown;
  try {
    json = JSON.parse(text, MANY_DIGITS.test(text) ? exactly : undefined);
  } catch (error) {
    if (error instanceof RangeError) throw new HistoryFileError(place, '', 'is nested too deep');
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
  return json;
}

function exactly(_name: string, value: unknown, context?: { source?: string }): unknown {
  return typeof value === 'number' ? numberOf(String(context?.source)) : value;
}
