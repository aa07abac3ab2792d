/** The readers of append-only files. `test/process/move_files` imports those of a real Redis. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { encodeCommand } from '../../src/client/command_connection.ts';
import { parseManifest } from '../../src/tools/exchange/aof/manifest.ts';
import { readAof } from '../../src/tools/exchange/aof/read_aof.ts';

const UNITS = [['SELECT 3'], ['SET k #'], ['MULTI', 'INCR a', 'INCR b', 'EXEC'], ['DEL k']].map((unit) =>
  Buffer.concat(unit.map((command) => encodeCommand(command.split(' ')))),
);
const WRITES = [[], ['3 SET k #'], ['3 INCR a', '3 INCR b'], ['3 DEL k']];
const FILE = Buffer.concat(UNITS);

async function read(bytes: Buffer, chunkBytes: number): Promise<string[]> {
  async function* chunks() {
    for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
  }
  const found: string[] = [];
  for await (const part of readAof(chunks()))
    found.push(part.type === 'appended' ? `${part.database} ${part.words.join(' ')}` : part.type);
  return found;
}

it('yields the whole commands and transactions of a file that is cut anywhere', async () => {
  const ends = UNITS.map((_unit, at) => Buffer.concat(UNITS.slice(0, at + 1)).length);
  for (let length = 0; length <= FILE.length; length++) {
    const whole = WRITES.filter((_writes, at) => ends[at] <= length).flat();
    const torn = [0, ...ends].includes(length) ? [] : ['torn'];
    expect(await read(FILE.subarray(0, length), 1 + (length % 7))).toEqual([...whole, ...torn]);
  }
});

it('reads a damaged file, or names the place', async () => {
  const property = fc.property(fc.nat(FILE.length - 1), fc.nat(127), async (at, byte) => {
    await read(Buffer.from(FILE).fill(byte, at, at + 1), 16).catch(({ message }) =>
      expect(message).toMatch(/^unreadable at byte \d+/),
    );
  });
  await fc.assert(property, { seed: 7, numRuns: 300 });
});

it("lists a manifest's base first, without its history", () => {
  const text =
    '# note\nfile "i 1" seq 1 type i startoffset 0\r\nfile h seq 1 type h\ntype b file type seq 2\nfile i2 seq 2 type i\n';
  expect(parseManifest(text)).toEqual(['type', 'i 1', 'i2']);
});

it.each([
  ['', 'no file'],
  ['file a seq 1', 'line 1'],
  ['\nfile ../a seq 1 type b', 'line 2'],
  ['file a type b\nfile b type b', 'several base files'],
])('refuses the manifest %j', (text, why) => {
  expect(() => parseManifest(text)).toThrow(why);
});
