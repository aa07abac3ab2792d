/** Turns the outcomes listed for each command into coverage marks. `--require-marks` fails a campaign that misses one. */
import { type Answer, isRefusal } from './answer.ts';
import { type ExplorerVerb, MODELLED } from './connection_commands.ts';

/** Conditions of SET and EXPIRE. A campaign must see each one both hold and fail. */
const OPTIONS = [
  ...['NX', 'XX', 'IFEQ', 'IFREV'].map((option) => `SET ${option}`),
  ...['NX', 'XX', 'GT', 'LT'].map((option) => `EXPIRE ${option}`),
];

export function explorerMarks(): string[] {
  const conditions = OPTIONS.flatMap((option) => [`${option}: held`, `${option}: did not hold`]);
  const outcomes = Object.entries(MODELLED).flatMap(([verb, command]) =>
    command.outcomes.map((kind) => `${verb}: ${kind}`),
  );
  return [...outcomes, ...conditions];
}

/** The marks that a command reaches with this answer. */
export function marksOf(words: readonly string[], actual: Answer): string[] {
  const [verb] = words;
  // After MULTI the command is only queued or refused, not executed.
  if (actual === 'QUEUED' || actual === '!is not allowed in a transaction')
    return [`MULTI: ${actual.replace('!', '')}`];
  const kind = kindOf(words, actual);
  // Only the errors that are listed as outcomes count.
  if (isRefusal(actual))
    return MODELLED[verb as ExplorerVerb]?.outcomes.includes(kind) ? [`${verb}: ${kind}`] : [];
  const marks = [`${verb}: ${kind}`];
  const family = /^P?EXPIRE/.test(verb) ? 'EXPIRE' : 'SET';
  for (const option of OPTIONS) {
    const [name, condition] = option.split(' ');
    const options = verb === 'SETX' ? words.slice(2, -2) : words.slice(family === 'SET' ? 3 : 2);
    if (name !== family || !/^(SETX?|P?EXPIRE(AT)?)$/.test(verb) || !options.includes(condition)) continue;
    if (!options.includes('GET'))
      marks.push(`${option}: ${actual === null || actual === 0 ? 'did not hold' : 'held'}`);
  }
  return marks;
}

function kindOf([verb, word]: readonly string[], actual: Answer): string {
  if (isRefusal(actual)) return actual.slice(1).replace(/command \d+/, 'command n');
  if (verb === 'SESSION' || verb === 'READ') return word;
  if (verb === 'TYPE') return String(actual);
  if (actual === null) return 'nothing';
  if (typeof actual === 'string') return actual === 'OK' ? actual : 'a value';
  if (!Array.isArray(actual)) {
    const isSum = /^(INCR|DECR|SETRANGE)/.test(verb);
    return isSum || Number(actual) > 0 ? 'a number' : String(actual);
  }
  if (verb === 'TXN') return actual[0] === 1 ? 'then' : 'else';
  if (verb === 'RANGE' || verb === 'SCAN')
    return actual[0] === null || actual[0] === '0' ? 'the last page' : 'a page';
  if (verb === 'FEED') return sizeOf(actual[1]) > 0 ? 'changes' : 'no changes';
  return actual.length === 0 ? 'an empty list' : 'a list';
}

function sizeOf(list: Answer): number {
  return Array.isArray(list) ? list.length : 0;
}
