/** Long `JSON.*` commands pause, and the limit of steps holds for a whole command. */
import { expect, it } from 'vitest';
import { utf8 } from '../../../src/codec/bytes.ts';
import { Document } from '../../../src/kinds/json/document.ts';
import { parseQuery } from '../../../src/kinds/json/query_parser.ts';
import { isPoint, runPoint } from '../../../src/kv/operations/operation.ts';
import { isWork, Slices } from '../../../src/kv/slices.ts';
import { finish } from '../../../src/kv/work.ts';
import { makeCommand } from '../../../src/protocol/command_table.ts';
import { CONTEXT } from '../../protocol/readable.ts';
import { memoryKeys } from '../collection/memory_keys.ts';

const { keys } = memoryKeys();
const MIB = 1024 * 1024;

function run(...words: string[]) {
  const [verb, ...args] = words.map(utf8);
  const command = makeCommand(verb, args, { ...CONTEXT, valueBytes: 16 * MIB });
  if (command.verb !== 'ask' || !isPoint(command.request)) return expect.fail(JSON.stringify(command));
  const started = runPoint(keys, command.request);
  if (!isWork(started)) return { result: started, slices: 1 };
  const work = new Slices(started);
  for (let slices = 1; ; slices++) {
    const result = work.next();
    if (result !== 'unfinished') return { result, slices };
  }
}

it('a command pauses between paths that take long to parse', () => {
  const path = '$[?(@ =~ "a{1000}")]';
  run('JSON.SET', 'k', '$', '["b"]');
  expect(run('JSON.GET', 'k', ...Array(5).fill(path)).slices).toBeGreaterThanOrEqual(5);
  const triples = Array(5).fill(['k', `$${'.a'.repeat(20_000)}`, '1']);
  expect(run('JSON.MSET', ...triples.flat()).slices).toBeGreaterThanOrEqual(5);
});

it('a filter pauses between its tests', () => {
  const query = parseQuery(`$[?${Array(50).fill('@ == "a"').join('||')}]`);
  const document = finish(Document.of(utf8(`["${'b'.repeat(100_000)}"]`), [query], 0));
  expect([...document.select(query.segments)].length).toBeGreaterThanOrEqual(50);
});

it('the steps of all keys of JSON.MSET and JSON.MGET count together', () => {
  // Each test counts as many steps, but ends at the first character.
  const path = `$[?${Array(300).fill('@ > "c"').join('||')} || @]`;
  const text = `"${'b'.repeat(MIB)}"`;
  const refusal = { type: 'error', message: expect.stringContaining('max JSON steps') };
  run('JSON.SET', 'k', '$', `[${text}]`);
  expect(run('JSON.MGET', 'k', 'k', path).result.type).toBe('list');
  expect(run('JSON.MGET', 'k', 'k', 'k', path).result).toMatchObject(refusal);
  expect(run('JSON.MSET', ...Array(3).fill(['k', path, text]).flat()).result).toMatchObject(refusal);
});
