import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { escapeName, quote } from '../../src/display/escape.ts';
import { prettyJson } from '../../src/display/json.ts';
import { splitLine } from '../../src/display/split_line.ts';
import { COMMAND_TABLE, HELP_GROUPS } from '../../src/server/features/command_table.ts';
import { FOLDED_GROUPS, help, overview } from '../../src/tools/console/prompt/help.ts';
import { History } from '../../src/tools/console/prompt/history.ts';
import { pipedLines } from '../../src/tools/console/prompt/piped_lines.ts';
import { complete, hint } from '../../src/tools/console/prompt/suggestions.ts';
import { fitCells, widthOf } from '../../src/tools/console/top/layout.ts';
import { trafficBetween, UNKNOWN_TRAFFIC } from '../../src/tools/console/top/traffic.ts';
import { scratchFolder } from '../scratch_folder.ts';

const SEEDED = { seed: 25, numRuns: 200 };
const anyText = fc.oneof(fc.string(), fc.string({ unit: 'binary' }), fc.string({ unit: 'grapheme' }));

function split(line: string): string[] | string {
  const words = splitLine(utf8(line));
  return words.ok ? words.value.map(fromUtf8) : words.why;
}

it('shows a name as it is if that is clear, and otherwise as the prompt reads it', () => {
  const clear = ['a b', 'é', '日本', 'App\\Models', '{"a":1}'];
  expect(clear.map(utf8).map(escapeName)).toEqual(clear);
  const unclear = ['', 'a ', ' a', 'a  b', 'a\u00a0b', 'a\u3164', 'e\u0301', '"a"', '\\xff', '\n', '\\n'].map(
    utf8,
  );
  for (const name of [...unclear, Uint8Array.of(0xff)]) {
    expect(escapeName(name)).toMatch(/^"[ -~]*"$/);
    const words = splitLine(utf8(escapeName(name)));
    expect(words.ok && words.value.map((word) => [...word])).toEqual([[...name]]);
  }
});

describe('the line splitter', () => {
  it('reads back any quoted bytes, and keeps JSON as typed', async () => {
    const quoted = fc
      .oneof(fc.uint8Array(), anyText.map(utf8))
      .map((bytes) => ({ typed: quote(bytes), bytes }));
    const json = fc
      .json({ maxDepth: 2 })
      .map((text) => ({ typed: `[ ${text} ]`, bytes: utf8(`[ ${text} ]`) }));
    const property = fc.property(fc.array(fc.oneof(quoted, json)), (words) => {
      const line = utf8(words.map(({ typed }) => typed).join(' \t'));
      expect(splitLine(line)).toEqual({ ok: true, value: words.map(({ bytes }) => Buffer.from(bytes)) });
    });
    await fc.assert(property, SEEDED);
  });

  it('quotes as redis-cli does', () => {
    expect(split(String.raw`{tag}:1 [1]* a"b c" 'it\'s\n' "" voilà`)).toEqual([
      '{tag}:1',
      '[1]*',
      'ab c',
      "it's\\n",
      '',
      'voilà',
    ]);
    expect(split('GET "a')).toBe('the quote " is not closed');
    expect(split('SET k {"a": }')).toContain('not valid JSON');
  });
});

describe('the prompt', () => {
  it('indents JSON without changing a number', () => {
    expect(prettyJson(utf8('[12345678901234567890,{"a\\"":1.0,"b":[ ]}]'))?.join('\n')).toBe(
      '[\n  12345678901234567890,\n  {\n    "a\\"": 1.0,\n    "b": []\n  }\n]',
    );
  });

  it('wraps the numbers of a vector without changing the JSON', async () => {
    expect(prettyJson(utf8('{"a":[1,2],"b":[1.0,-2,3e5,4,5,6],"c":[1,"x"]}'), 16)?.join('\n')).toBe(
      '{\n  "a": [1, 2],\n  "b": [\n    1.0, -2,\n    3e5, 4, 5, 6\n  ],\n  "c": [\n    1,\n    "x"\n  ]\n}',
    );
    const item = fc.oneof(
      fc.integer(),
      fc.array(fc.integer(), { maxLength: 8 }),
      fc.jsonValue({ maxDepth: 1 }),
    );
    const property = fc.property(fc.array(item, { maxLength: 8 }), fc.nat(40), (items, width) => {
      const text = JSON.stringify(items);
      expect(JSON.parse(prettyJson(utf8(text), width)?.join('\n') ?? '')).toEqual(JSON.parse(text));
    });
    await fc.assert(property, SEEDED);
  });

  it('lists every command or its group, on one screen', () => {
    const lines = overview(80);
    expect(lines.length).toBeLessThan(23);
    expect(Math.max(...lines.map(({ length }) => length))).toBeLessThanOrEqual(80);
    const listed = lines
      .slice(0, -1)
      .join(' ')
      .match(/[A-Z_-]+/g);
    const folded = FOLDED_GROUPS.flatMap((group) => Object.keys(HELP_GROUPS[group]));
    expect(lines.slice(-3, -1).join(' ').split(/ +/).slice(2)).toEqual(FOLDED_GROUPS);
    expect([...(listed ?? []), ...folded].sort()).toEqual(COMMAND_TABLE.all.map(({ verb }) => verb).sort());
    for (const group of Object.keys(HELP_GROUPS)) expect(listed).not.toContain(group.toUpperCase());
    expect(help('@JSON')?.map((line) => line.split(' ')[0])).toEqual(
      expect.arrayContaining(['JGET', 'JSON.GET']),
    );
  });

  it('offers completions and hints for the rest of a command', () => {
    expect(complete('acl wh')[0]).toEqual(['whoami ']);
    expect(complete('SET k v KE')[0]).toEqual(['KEEPTTL ']);
    expect(complete('SET KE')[0]).toEqual([]);
    expect(hint('scan 0 count 5')).toBe(' [MATCH pattern] [TYPE type]');
  });

  it('keeps its history private and free of passwords', () => {
    const directory = scratchFolder();
    const path = join(directory, 'history');
    writeFileSync(path, 'PING\n', { mode: 0o644 });
    const history = new History(path, expect.fail);
    for (const line of [
      'auth x',
      '"AUTH" "x',
      'HELLO 3 AUTH a x',
      'acl setusr a >x',
      ' SET a x',
      'GET auth:1',
    ])
      history.add(line);
    expect(history.load()).toEqual(['GET auth:1', 'PING']);
    expect(statSync(path).mode & 0o777).toBe(0o600);
  });

  it.each(['utf8', 'utf16le'] as const)('reads %s that arrives byte by byte', async (encoding) => {
    const chunks = Array.from(Buffer.from('\ufeffGET é\nPING', encoding), (byte) => Buffer.of(byte));
    const lines: string[] = [];
    for await (const line of pipedLines(Readable.from(chunks))) lines.push(fromUtf8(line));
    expect(lines).toEqual(['GET é', 'PING']);
  });
});

describe('top', () => {
  it('fits any text to its cells, without control characters', async () => {
    const property = fc.property(anyText, fc.nat(20), (text, width) => {
      expect(widthOf(fitCells(text, width))).toBe(width);
      expect(fitCells(text, width)).not.toMatch(/\p{C}/u);
    });
    await fc.assert(property, SEEDED);
  });

  it('gives wide characters two cells, and escapes those that join others', () => {
    expect(['a│é', '日本한', 'Ａｱ', '😀☺', '𠀀'].map(widthOf)).toEqual([3, 6, 3, 3, 2]);
    expect(fitCells('e\u0301', 9)).toBe('e\\xcc\\x81');
  });

  it('measures traffic between two polls, but not across a restart', () => {
    const [before, after] = ['1=10,5=10,inf=10', '1=70,5=110,inf=110'];
    expect(trafficBetween(before, after, 500)).toEqual({ perSecond: 200, p50Ms: 1, p99Ms: 5 });
    expect(trafficBetween(after, before, 500)).toBe(UNKNOWN_TRAFFIC);
  });
});
