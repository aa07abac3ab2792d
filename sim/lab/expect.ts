/** Checks the values in a lab's definition. */
import { closest } from 'fastest-levenshtein';
import { show } from './json.ts';

/** A mistake in a lab's definition. */
export class LabError extends RangeError {
  readonly code = 'USAGE';
}

export const NUMBER_MAX = 1_000_000_000;
export const HOSTS_MAX = 1000;
/** A scenario is held in memory, and so is the history of its run. */
const EVENTS_MAX = 1_000_000;

export function checkCount(count: number): void {
  if (count > EVENTS_MAX)
    throw new LabError(`a run has at most ${EVENTS_MAX} operations, and as many faults: shorten the storm`);
}

export function expectNumber(name: string, value: unknown, min: number, max = NUMBER_MAX): void {
  if (Number.isSafeInteger(value) && Number(value) >= min && Number(value) <= max) return;
  throw new LabError(`${name} takes a whole number from ${min} to ${max}, not ${show(value)}`);
}

/** A number is the same seed as its digits. */
export function seedOf(seed: unknown): string {
  if (Number.isSafeInteger(seed) || (typeof seed === 'string' && seed !== '')) return String(seed);
  throw new LabError(`seed takes a text that is not empty, or a whole number, not ${show(seed)}`);
}

export function expectFields(owner: string, given: object, fields: readonly string[]): void {
  const unknown = Object.keys(given).find((name) => !fields.includes(name));
  if (unknown !== undefined)
    throw new LabError(
      `${owner} ${owner.startsWith('the options') ? 'have' : 'has'} no field '${unknown}'; did you mean '${closest(unknown, fields)}'?`,
    );
}
