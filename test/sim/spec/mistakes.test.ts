import { describe, expect, it } from 'vitest';
import { isMistake } from '../../../sim/spec/mistakes.ts';
import type { Dialect } from '../../../sim/world/clients/dialect.ts';

const wrongIn = (as: Dialect, lines: readonly string[]): string[] =>
  lines.filter((line) => isMistake(line.split(' '), as));

describe('what counts as a malformed command', () => {
  it('is a word, an option or a number that the command does not take', () => {
    const wrong = [
      'GET',
      'GET k l',
      'SET k v NX XX',
      'SET k v EX 0',
      'SET k v EX 5 KEEPTTL',
      'MSET k v l',
      'EXPIRE k 5 NX GET',
      'GETEX k PERSIST EX 5',
      'RANGE - + LIMIT 1 LIMIT 1',
      'READ STALE MAXAGE GET k',
      'SESSION DO 1 1 SET k',
      'TXN THEN 0 GET t',
      'NONE',
    ];
    expect(wrongIn('resp', wrong)).toEqual(wrong);
  });

  it('is never a command that the documentation allows', () => {
    const right = [
      'SET k v GET EX 5 IFEQ NX',
      'SETX k XX VALUE VALUE',
      'SCAN 0 COUNT 5 MATCH k* COUNT 6',
      'READ STALE MINREV 5 MAXAGE 9 REV GET k',
      'SESSION DO 1 1 MSET k v',
      'CONSISTENCY',
    ];
    expect(wrongIn('resp', right)).toEqual([]);
  });

  it('depends on whether it is sent as RESP or as a text line', () => {
    const lines = ['SETNX k a value', 'DEL k l'];
    expect(wrongIn('text', lines)).toEqual(['DEL k l']);
    expect(wrongIn('resp', lines)).toEqual(['SETNX k a value']);
  });
});
