/** JGET, JSET, JDEL and JINCR on short texts. `resident.slow.test.ts` has them on parsed ones. */
import { describe, expect, it } from 'vitest';
import { fromUtf8 } from '../../../src/codec/bytes.ts';
import { runPoint } from '../../../src/kv/operations/operation.ts';
import { isWork } from '../../../src/kv/slices.ts';
import { finish } from '../../../src/kv/work.ts';
import { memoryKeys } from '../collection/memory_keys.ts';
import { request } from './document_log.ts';

const { keys } = memoryKeys();

/** The answer's text. An error begins with `!`. */
function run(verb: string, ...words: string[]): string {
  const started = runPoint(keys, request([verb, 'k', ...words]));
  const result = isWork(started) ? finish(started) : started;
  if (result.type === 'error') return `! ${result.message}`;
  return result.type === 'value' && result.value !== null ? fromUtf8(result.value) : '';
}

/** The value after the command, or its error. */
function edited(text: string | null, verb: string, ...words: string[]): string {
  run(...((text === null ? ['DEL'] : ['SET', text]) as [string]));
  const answer = run(verb, ...words);
  return answer.startsWith('!') ? answer : run('GET');
}

function ask(text: string, path: string): string {
  run('SET', text);
  return run('JGET', path);
}

describe('JSET', () => {
  const table: readonly (readonly [string, string, string, string])[] = [
    ['{"a":1}', 'a', '2', '{"a":2}'],
    ['{ "a" : 1.50 , "b":2}', 'b', ' [ 1 ] ', '{ "a" : 1.50 , "b":[1]}'],
    ['{}', 'a', '1', '{"a":1}'],
    ['{ }', 'a', '1', '{"a":1 }'],
    ['{"a":1}', 'b', 'null', '{"a":1,"b":null}'],
    ['{"a":{}}', 'a["x.y"]', '"q"', '{"a":{"x.y":"q"}}'],
    ['{"a":1,"a":2}', 'a', '3', '{"a":1,"a":3}'],
    ['[1,2]', '[1]', '9', '[1,9]'],
    ['[1,2]', '[2]', '9', '[1,2,9]'],
    ['[]', '[0]', '9', '[9]'],
    ['[1]', '[2]', '9', '! index 2 is behind the end of an array of 1'],
    ['[1]', 'a', '9', '! field not found'],
    ['{"a":1}', '[0]', '9', '! field not found'],
    ['{"a":1}', 'b.c', '9', '! field not found'],
    ['{"a":"}{"}', 'b', '9', '{"a":"}{","b":9}'],
    ['oops', 'a', '1', '! invalid JSON'],
    ['oops', '$', '1', '1'],
    ['{}', 'a', '{', '! invalid JSON value'],
    ['{}', 'a..b', '1', "! invalid path 'a..b'"],
  ];
  for (const [text, path, json, expected] of table) {
    it(`${text}, ${path}, ${json}`, () => expect(edited(text, 'JSET', path, json)).toBe(expected));
  }

  it('creates a document only at the root path', () => {
    expect(edited(null, 'JSET', '$', '{"a": 1}')).toBe('{"a":1}');
    expect(edited(null, 'JSET', 'a', '1')).toMatch(/^! there is no such key/);
  });

  it('refuses nesting deeper than 512 levels', () => {
    const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth);
    expect(edited(null, 'JSET', '$', nested(512))).toBe(nested(512));
    expect(edited(null, 'JSET', '$', nested(513))).toBe('! invalid JSON value');
  });
});

describe('JDEL', () => {
  const table: readonly (readonly [string, string, string])[] = [
    ['{"a":1,"b":2,"c":3}', 'a', '{"b":2,"c":3}'],
    ['{"a":1,"b":2,"c":3}', 'b', '{"a":1,"c":3}'],
    ['{"a":1,"b":2,"c":3}', 'c', '{"a":1,"b":2}'],
    ['{"a":1}', 'a', '{}'],
    ['{"a":1,"b":2,"a":3}', 'a', '{"b":2}'],
    ['[1, 2, 3]', '[1]', '[1, 3]'],
    ['{"a":[1]}', 'a[0]', '{"a":[]}'],
    ['{"a":1}', 'b', '{"a":1}'],
    ['{"a":1}', 'b.c', '{"a":1}'],
    ['{"a":1}', '$', '! a whole value is deleted with DEL'],
  ];
  for (const [text, path, expected] of table) {
    it(`${text}, ${path}`, () => expect(edited(text, 'JDEL', path)).toBe(expected));
  }
});

describe('JINCR', () => {
  const table: readonly (readonly [string, string, string, string])[] = [
    ['{"n":1}', 'n', '2', '{"n":3}'],
    ['{"n":9007199254740993}', 'n', '1', '{"n":9007199254740994}'],
    ['{"n":-1}', 'n', '1', '{"n":0}'],
    ['{"n":0.1}', 'n', '0.2', '{"n":0.30000000000000004}'],
    ['{"n":1e3}', 'n', '1', '{"n":1001}'],
    ['{"n":1e308}', 'n', '1e308', '! increment would overflow'],
    ['{"n":"1"}', 'n', '1', '! value is not a number'],
    ['{"n":1}', 'n', '01', '! increment is not a number'],
    ['{"n":1}', 'm', '1', '! field not found'],
  ];
  for (const [text, path, by, expected] of table) {
    it(`${text}, ${path}, ${by}`, () => expect(edited(text, 'JINCR', path, by)).toBe(expected));
  }
});

const DOCUMENT = `{
  "name": "Alice", "score": 100, "big": 12345678901234567890, "huge": 1e400, "none": null, "yes": true,
  "tags": ["a", {"b": [1, 2.50]}, []], "a.b": {"c": "dotted"}, "quote\\"d": "\\u00e9\\n", "": "empty name",
  "twice": 1, "twice": 2, "nested": { "x" : [ 1 , 2 ] , "s": "two  words" }
}`;

const table: readonly (readonly [string, string])[] = [
  ['name', 'Alice'],
  ['score', '100'],
  ['big', '12345678901234567890'],
  ['huge', '1e400'],
  ['none', 'null'],
  ['yes', 'true'],
  ['tags[0]', 'a'],
  ['tags[1].b[1]', '2.50'],
  ['tags[1]', '{"b":[1,2.50]}'],
  ['tags[2]', '[]'],
  ['["a.b"].c', 'dotted'],
  ['["quote\\"d"]', 'é\n'],
  ['[""]', 'empty name'],
  ['twice', '2'],
  ['nested', '{"x":[1,2],"s":"two  words"}'],
  ['missing', '! field not found'],
  ['name.first', '! field not found'],
  ['tags[3]', '! field not found'],
  ['tags.length', '! field not found'],
  ['__proto__', '! field not found'],
  ['constructor', '! field not found'],
  ['score[0]', '! field not found'],
  ['', "! invalid path ''"],
  ['a..b', "! invalid path 'a..b'"],
  ['tags[x]', "! invalid path 'tags[x]'"],
  ['tags[0', "! invalid path 'tags[0'"],
  ['tags[0]x', "! invalid path 'tags[0]x'"],
];

describe('the paths of JGET', () => {
  for (const [path, expected] of table) {
    it(`find ${JSON.stringify(path)}`, () => expect(ask(DOCUMENT, path)).toBe(expected));
  }

  it('refuse a document that is not JSON', () => {
    for (const text of ['', 'Pending', '{"a":1', "{'a':1}", '{"a":1} x', 'NaN']) {
      expect(ask(text, 'a')).toBe('! invalid JSON');
    }
  });

  it('walk documents nested too deeply for recursion', () => {
    const depth = 200_000;
    const answer = ask(`${'['.repeat(depth)}7${']'.repeat(depth)}`, '[0]');
    expect(answer).toHaveLength(2 * (depth - 1) + 1);
  });
});
