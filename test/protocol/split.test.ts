import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { ClientParser } from '../../src/protocol/client_parser.ts';
import type { ClientCommand, ProtocolLimits } from '../../src/protocol/command.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';
import { runs } from '../long.ts';
import { readable } from './readable.ts';

const LIMITS: ProtocolLimits = { keyBytes: 20, valueBytes: 60, lineBytes: 100 };

/** Returns the commands with their dialects, and the error for an incomplete last command. */
function parse(chunks: readonly Uint8Array[]): readonly (readonly [string, unknown])[] {
  const parser = new ClientParser(LIMITS, COMMAND_TABLE);
  const commands: (readonly [string, unknown])[] = [];
  const take = (command: ClientCommand | null): boolean => {
    if (command !== null) commands.push([parser.dialect, readable(command)]);
    return command !== null;
  };
  for (const chunk of chunks) {
    // The parser keeps views of each chunk, so a chunk needs its own buffer, as on a real network.
    parser.push(chunk.slice());
    while (take(parser.next()));
  }
  take(parser.end());
  return commands;
}

function cut(bytes: Uint8Array, sizes: readonly number[]): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  for (let at = 0, i = 0; at < bytes.length; i++) {
    const size = sizes[i % sizes.length] ?? bytes.length;
    chunks.push(bytes.subarray(at, at + size));
    at += size;
  }
  return chunks;
}

const sizes = fc.array(fc.integer({ min: 1, max: 40 }), { minLength: 1, maxLength: 10 });
const word = fc.oneof(
  fc.constantFrom('SET', 'get', 'DEL', 'PING', 'JGET', 'USE', 'LIST', 'BUCKETS', 'k', '', ' ', '"q"'),
  fc.string({ maxLength: 30 }),
  fc.string({ minLength: 70, maxLength: 130 }),
);
const textLine = fc
  .tuple(fc.array(word, { maxLength: 5 }), fc.constantFrom('\n', '\r\n'))
  .map(([words, end]) => words.join(' ') + end);
const respCommand = fc
  .array(word, { minLength: 1, maxLength: 5 })
  .map((words) => `*${words.length}\r\n${words.map((one) => `$${utf8(one).length}\r\n${one}\r\n`).join('')}`);

const blank = fc.constantFrom('\n', '\r\n', '  \n', '*0\r\n', '\ufeff', '\ufeff\r\n');
/** Input that ends the stream with a fatal error. */
const foreign = fc.constantFrom(
  'POST / HTTP/1.1\r\n',
  'hOsT: x\n',
  'GET /a HTTP/1.0\r\n',
  'S\0E\0T\0 \0k\0\n\0',
);
const rest = fc.constantFrom('', '', 'SET k v', '*', '*2\r\n$3\r\nGET\r\n', '\r', '   ');

describe('any split of the bytes', () => {
  it('parses to the same commands, each in its dialect', async () => {
    const pieces = fc.array(fc.oneof(textLine, respCommand, blank), { maxLength: 10 });
    await fc.assert(
      fc.property(pieces, rest, sizes, (commands, end, cuts) => {
        const bytes = utf8(commands.join('') + end);
        expect(parse(cut(bytes, cuts))).toEqual(parse([bytes]));
      }),
      { numRuns: runs(800) },
    );
  });

  it('parses to one command for each array, whatever lines are between them', async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(blank, respCommand), { maxLength: 8 }), sizes, (commands, cuts) => {
        const bytes = utf8(commands.flat().join(''));
        const parsed = parse(cut(bytes, cuts));
        expect(parsed.map(([dialect]) => dialect)).toEqual(commands.map(() => 'resp'));
      }),
      { numRuns: runs(400) },
    );
  });

  it('returns no command that follows HTTP or UTF-16 input', async () => {
    await fc.assert(
      fc.property(fc.array(respCommand, { maxLength: 3 }), foreign, sizes, (before, line, cuts) => {
        const bytes = utf8(`${before.join('')}${line}FLUSHDB\r\n*1\r\n$7\r\nFLUSHDB\r\n`);
        const parsed = parse(cut(bytes, cuts));
        expect(parsed).toHaveLength(before.length + 1);
        expect(parsed.at(-1)?.[1]).toMatchObject({ verb: 'invalid', fatal: true });
      }),
      { numRuns: runs(400) },
    );
  });
});

describe('garbage', () => {
  it('never throws and always parses the same', async () => {
    const noise = fc.array(
      fc.oneof(fc.uint8Array({ maxLength: 40 }), respCommand.map(utf8), fc.constant(utf8('*3\r\n$3\r\n'))),
      { maxLength: 6 },
    );
    await fc.assert(
      fc.property(noise, sizes, (pieces, cuts) => {
        const bytes = Uint8Array.from(pieces.flatMap((piece) => [...piece]));
        expect(parse(cut(bytes, cuts))).toEqual(parse([bytes]));
      }),
      { numRuns: runs(800) },
    );
  });
});
