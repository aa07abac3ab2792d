/**
 * The consistency level of reads, set for a connection (`CONSISTENCY level`) or for one command (`READ level command`). A
 * level is `LINEARIZABLE`, `LEASE`, or `STALE [MAXAGE ms] [MINREV revision] [REV]`.
 */

import { fromUtf8 } from '../codec/bytes.ts';
import { isWrite } from '../kv/operations/operation.ts';
import { formatPosition, type Position, parsePosition, UNREACHED } from '../kv/requests/position.ts';
import {
  DEFAULT_MAX_AGE_MS,
  type Read,
  type ReadLevel,
  type StaleLevel,
  TIME_MS_MAX,
} from '../kv/requests/request.ts';
import { type Invalid, integerIn, invalid, isInvalid, isWord, printable, syntaxError } from './arguments.ts';
import { parseNestedCommand } from './carried.ts';
import type { CommandContext } from './command.ts';
import { type ClientCommand, nameOf } from './command.ts';
import { ANY, commandsOnly, fast } from './definition.ts';

interface ParsedReadLevel {
  readonly readLevel: ReadLevel;
  /** The arguments after the level. */
  readonly rest: readonly Uint8Array[];
}

export const READ_COMMANDS = commandsOnly({
  READ: {
    group: 'connection',
    help: ['LINEARIZABLE|LEASE|STALE command...', 'A read with a consistency of its own'],
    access: 'read',
    keys: 'carried',
    args: [2, ANY],
    parse: read,
  },
  CONSISTENCY: {
    group: 'connection',
    help: ['[LINEARIZABLE|LEASE|STALE]', 'The consistency of the reads of this connection'],
    ...fast({ access: 'connection' }),
    keys: 'none',
    args: [0, 6],
    parse: consistency,
  },
});

/** Without arguments it asks for the current level. */
function consistency(args: readonly Uint8Array[]): ClientCommand {
  if (args.length === 0) return { verb: 'consistency', readLevel: null };
  const parsed = parseReadLevel('CONSISTENCY', args);
  if (isInvalid(parsed)) return parsed;
  return parsed.rest.length === 0
    ? { verb: 'consistency', readLevel: parsed.readLevel }
    : syntaxError('CONSISTENCY', parsed.rest[0]);
}

function read(args: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const parsed = parseReadLevel('READ', args);
  if (isInvalid(parsed)) return parsed;
  if (parsed.rest.length === 0) return syntaxError('READ', undefined);
  const { readLevel } = parsed;
  const command = parseNestedCommand('READ', parsed.rest, context);
  if (command.verb === 'invalid') return command;
  if (command.verb === 'scan-on') return { ...command, request: withConsistency(readLevel, command.request) };
  if (command.verb === 'ask' && !isWrite(command.request))
    return { ...command, request: withConsistency(readLevel, command.request) };
  return invalid(`READ takes a read, not '${nameOf(command)}'`);
}

/** A copy of the read with this consistency level. */
export function withConsistency<R extends Read>(readLevel: ReadLevel, request: R): R {
  // A feed's answer already includes its revision.
  const isPlain = request.type === 'feed' && readLevel.consistency === 'stale';
  return { ...request, readLevel: isPlain ? { ...readLevel, answer: 'plain' } : readLevel };
}

/** Formats a level in the syntax of CONSISTENCY. */
export function formatReadLevel(readLevel: ReadLevel): string {
  const word = readLevel.consistency.toUpperCase();
  if (readLevel.consistency !== 'stale') return word;
  const words = [word, 'MAXAGE', String(readLevel.maxAgeMs)];
  if (readLevel.minPosition !== undefined) words.push('MINREV', formatPosition(readLevel.minPosition));
  else if (readLevel.minRevision > 0) words.push('MINREV', String(readLevel.minRevision));
  if (readLevel.answer === 'with-revision') words.push('REV');
  return words.join(' ');
}

function parseReadLevel(verb: string, args: readonly Uint8Array[]): ParsedReadLevel | Invalid {
  const [word] = args;
  const rest = args.slice(1);
  if (isWord(word, 'LINEARIZABLE')) return { readLevel: { consistency: 'linearizable' }, rest };
  if (isWord(word, 'LEASE')) return { readLevel: { consistency: 'lease' }, rest };
  if (isWord(word, 'STALE')) return parseStale(verb, rest);
  return invalid(`'${printable(word)}' in '${verb}' is not LINEARIZABLE, LEASE or STALE`);
}

function parseStale(verb: string, args: readonly Uint8Array[]): ParsedReadLevel | Invalid {
  let maxAgeMs: number | null = null;
  let minRevision: number | null = null;
  let minPosition: Position | null = null;
  let answer: StaleLevel['answer'] = 'plain';
  let at = 0;
  for (; at < args.length; at++) {
    if (isWord(args[at], 'MAXAGE') && maxAgeMs === null) {
      maxAgeMs = integer(args[++at], 1, TIME_MS_MAX);
      if (maxAgeMs === null) return badNumber(verb, 'MAXAGE', args[at], 'a number of milliseconds from 1 on');
    } else if (isWord(args[at], 'MINREV') && minRevision === null) {
      minRevision = integer(args[++at], 0, Number.MAX_SAFE_INTEGER);
      if (minRevision === null && at < args.length) minPosition = parsePosition(fromUtf8(args[at]));
      if (minPosition !== null) minRevision = UNREACHED;
      if (minRevision === null) return badNumber(verb, 'MINREV', args[at], 'a whole number from 0 on');
    } else if (isWord(args[at], 'REV')) {
      answer = 'with-revision';
    } else break;
  }
  const readLevel: ReadLevel = {
    consistency: 'stale',
    maxAgeMs: maxAgeMs ?? DEFAULT_MAX_AGE_MS,
    minRevision: minRevision ?? 0,
    ...(minPosition && { minPosition }),
    answer,
  };
  return { readLevel, rest: args.slice(at) };
}

function integer(word: Uint8Array | undefined, min: number, max: number): number | null {
  return word === undefined ? null : integerIn(word, min, max);
}

function badNumber(verb: string, option: string, word: Uint8Array | undefined, what: string): Invalid {
  if (word === undefined) return syntaxError(verb, undefined);
  return invalid(`${option} '${printable(word)}' in '${verb}' is not ${what}`);
}
