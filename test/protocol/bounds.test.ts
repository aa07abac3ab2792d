/** Bounds on what parsing one command may cost: stack depth, objects and keys. */

import { describe, expect, it } from 'vitest';
import { concatBytes, utf8 } from '../../src/codec/bytes.ts';
import { ClientParser } from '../../src/protocol/client_parser.ts';
import { type ClientCommand, DEFAULT_LIMITS } from '../../src/protocol/command.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';
import { PING, readable } from './readable.ts';

const WORDS_MAX = 131_072;

function line(text: string): unknown[] {
  return all(new ClientParser(DEFAULT_LIMITS, COMMAND_TABLE), utf8(`${text}\nPING\n`));
}

function array(words: readonly string[]): unknown[] {
  const parts = words.map((word) => `$${utf8(word).length}\r\n${word}\r\n`);
  return all(
    new ClientParser(DEFAULT_LIMITS, COMMAND_TABLE),
    utf8(`*${words.length}\r\n${parts.join('')}*1\r\n$4\r\nPING\r\n`),
  );
}

function all(parser: ClientParser, bytes: Uint8Array): unknown[] {
  parser.push(bytes);
  const commands: ClientCommand[] = [];
  for (let command = parser.next(); command !== null; command = parser.next()) commands.push(command);
  return commands.map(readable);
}

const invalid = (message: string): object => ({ verb: 'invalid', message, fatal: false });

const WORDS = ['READ LEASE', 'SESSION DO 1 1', 'TXN THEN 9'] as const;
const REFUSALS: Readonly<Record<(typeof WORDS)[number], (inner: string) => string>> = {
  'READ LEASE': (inner) => `READ takes a read, not '${inner}'`,
  'SESSION DO 1 1': (inner) => `SESSION DO takes a write, not '${inner}'`,
  'TXN THEN 9': (inner) => `'${inner}' is not allowed in a transaction`,
};

describe('a command within a command', () => {
  for (const outer of WORDS) {
    for (const inner of WORDS) {
      const verb = inner.slice(0, inner.indexOf(' '));
      const isAllowed = outer.startsWith('SESSION') && verb === 'TXN';
      const text = isAllowed ? `${outer} TXN THEN 2 GET k` : `${outer} ${inner} GET k 1 2 3 4 5 6 7`;
      it(`${isAllowed ? 'takes' : 'refuses'} ${outer} ${verb}`, () => {
        const expected = isAllowed
          ? expect.objectContaining({ type: 'session-write' })
          : invalid(REFUSALS[outer](verb.toLowerCase()));
        expect(line(text)).toEqual([expected, PING]);
        expect(array(text.split(' '))).toEqual([expected, PING]);
      });
    }
  }

  it('uses no extra stack, however deeply it is nested', () => {
    const once = 'SESSION DO 1 1 '.repeat(1_000_000);
    expect(line(`${once}GET k`)).toEqual([invalid("SESSION DO takes a write, not 'session'"), PING]);
    expect(line(` ${once}`)).toEqual([invalid("SESSION DO takes a write, not 'session'"), PING]);
    const words = 'READ LEASE SESSION DO 1 1 '.repeat(10_000).trim().split(' ');
    expect(array(words)).toEqual([invalid("READ takes a read, not 'session'"), PING]);
  });
});

describe('a command with too many words', () => {
  it('is refused, and the next command is still parsed', () => {
    const rest = ' a'.repeat(WORDS_MAX);
    expect(line(`MGET${rest}`)).toEqual([
      invalid(`the command has more than ${WORDS_MAX} words, the limit is ${WORDS_MAX} (max command words)`),
      PING,
    ]);
    expect(array(`MGET${rest}`.split(' '))).toEqual([
      {
        ...invalid(`the command has ${WORDS_MAX + 1} words, the limit is ${WORDS_MAX} (max command words)`),
        // The parser has discarded the verb, so the command could have been a WATCH.
        unwatched: true,
      },
      PING,
    ]);
  });

  it('is accepted with one word fewer', () => {
    const rest = ' a'.repeat(WORDS_MAX - 1);
    for (const [command] of [line(`MGET${rest}`), array(`MGET${rest}`.split(' '))])
      expect(command).toHaveProperty('keys.length', WORDS_MAX - 1);
  });

  it('is discarded as it arrives, and refused at its end', () => {
    const parser = new ClientParser(DEFAULT_LIMITS, COMMAND_TABLE);
    const element = utf8('$1\r\na\r\n');
    parser.push(
      concatBytes([utf8(`*${WORDS_MAX + 1}\r\n`), ...Array.from({ length: WORDS_MAX }, () => element)]),
    );
    expect(parser.next()).toBeNull();
    parser.push(element);
    expect(readable(parser.next())).toMatchObject({ verb: 'invalid', fatal: false });
  });

  it('is accepted when the words are all part of one value', () => {
    const value = 'VALUE '.repeat(WORDS_MAX + 1);
    expect(line(`SETX k VALUE ${value}`)).toEqual([expect.objectContaining({ type: 'set-if' }), PING]);
    expect(line(`SET k ${value}`)).toEqual([{ type: 'set', key: 'k', value }, PING]);
  });
});
