/** Libraries of functions, and the cache of scripts. A library is written as `name function version`, and its function answers the version. */

import { createHash } from 'node:crypto';
import { sealed, stringOf } from '../../../model/commands/payloads.ts';
import { ANY_ERROR } from '../../../model/execute.ts';
import { globOf } from '../../../model/glob.ts';
import { type Expected, Refusal } from '../../../model/reply.ts';
import type { Words } from '../../../model/syntax.ts';
import { type Talk, type Topic, talk, withFields } from '../talk.ts';

/** Version 1 may write, and the others have the flag `no-writes`. */
const LIBRARIES = ['one f 1', 'one f 2', 'one g 3', 'two g 1', 'two f 4'];
const BROKEN = [
  '#!lua name=one\nreturn 1',
  '#!lua name=one\nreturn (',
  '#!lua name=one\nerror(1)',
  '#!lua\n',
  "#!lua name=one\nredis.register_function{function_name='f',callback=function() end,flags={'what'}}",
];
const LIBRARY_OPCODE = '\xf5';

const librariesOfRun = (): string[] => [];

export const FUNCTIONS: Topic = {
  name: 'functions',
  isShared: true,
  slots: {
    library: LIBRARIES,
    broken: BROKEN,
    name: ['one', 'two'],
    function: ['f', 'g'],
    pattern: ['*', 'o*', 'x'],
    padding: ['0', '0', '70000'],
  },
  rows: [
    talk('FUNCTION LOAD [REPLACE] library', (t) => {
      const library = t.args.one('library');
      add(t, t.words.with(-1, codeOf(library)), partsOf(library).name);
    }),
    talk('FUNCTION LOAD REPLACE BROKEN broken', (t) => t.expect(ANY_ERROR, t.words.toSpliced(3, 1))),
    talk('FUNCTION RESTORE library... [APPEND|REPLACE|FLUSH]', (t) => {
      const libraries = t.args.all('library');
      add(t, t.words.toSpliced(2, libraries.length, payloadOf(libraries)), 'OK');
    }),
    talk('FUNCTION DELETE name', (t) => {
      const all = t.harness.once(librariesOfRun);
      const at = all.findIndex((library) => partsOf(library).name === t.words[2]);
      t.expect(at >= 0 || t.line.entrance.way === 'cluster' ? 'OK' : new Refusal('not found'));
      if (at >= 0) all.splice(at, 1);
    }),
    talk('FUNCTION FLUSH [SYNC|ASYNC]', (t) => t.expect('OK') && t.harness.once(librariesOfRun).splice(0)),
    talk('FUNCTION DUMP', (t) => t.expect(payloadOf(t.harness.once(librariesOfRun)))),
    talk('FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE]', (t) => {
      const shown = t.harness
        .once(librariesOfRun)
        .filter((library) => globOf(t.args.optional('pattern') ?? '*')(partsOf(library).name));
      t.expect(
        shown.map((library) => {
          const { name, own, version } = partsOf(library);
          const functions = [
            [
              'name',
              own,
              'description',
              version > 1 ? 'reads' : null,
              'flags',
              version > 1 ? ['no-writes'] : [],
            ],
          ];
          return withFields({
            library_name: name,
            functions,
            library_code: t.args.has('WITHCODE') ? codeOf(library) : undefined,
          });
        }),
      );
    }),
    talk('FUNCTION STATS', (t) => {
      const { length } = t.harness.once(librariesOfRun);
      t.expect(withFields({ engines: ['LUA', ['libraries_count', length, 'functions_count', length]] }));
    }),
    talk('(FCALL|FCALL_RO) function (0|1 key)', (t) => {
      const found = t.harness
        .once(librariesOfRun)
        .map(partsOf)
        .find(({ own }) => own === t.words[1]);
      t.expect(
        found === undefined
          ? new Refusal('not found')
          : found.version === 1 && t.args.has('FCALL_RO')
            ? new Refusal('write flag')
            : found.version,
      );
    }),
    talk('SCRIPT LOAD padding [FLUSH [SYNC|ASYNC]]', (t) => {
      const source = `return 5 ${'-'.repeat(t.args.number('padding'))}`;
      const digest = createHash('sha1').update(source).digest('hex');
      const isKept = !t.args.has('FLUSH');
      t.expect(digest, ['SCRIPT', 'LOAD', source]);
      if (!isKept) t.expect('OK', ['SCRIPT', ...t.words.slice(3)]);
      t.expect([0, Number(isKept)], ['SCRIPT', 'EXISTS', 'other', digest.toUpperCase()]);
      t.expect(isKept ? 5 : new Refusal('NOSCRIPT'), ['EVALSHA', digest, '0']);
    }),
    // A proxy brings its scripts to whichever node executes them.
    talk(
      'EVALSHA key [MULTI]',
      (t) => {
        const { nowUs } = t.state;
        const call = [
          'EVALSHA_RO',
          `${t.ask(['SCRIPT', 'LOAD', `return ${nowUs}`])}`,
          '1',
          t.args.one('key'),
        ];
        if (!t.args.has('MULTI')) t.expect(nowUs, call);
        else t.compare(t.aside().askAll([['MULTI'], call, ['EXEC']]), ['OK', 'QUEUED', [nowUs]]);
      },
      ['proxy'],
    ),
    talk('(SCRIPT|FUNCTION) KILL', (t) => t.harness.isIdle && t.expect(new Refusal('NOTBUSY'))),
  ],
};

function partsOf(library: string): { name: string; own: string; version: number } {
  const [name, own, version] = library.split(' ');
  return { name, own, version: Number(version) };
}

function codeOf(library: string): string {
  const { name, own, version } = partsOf(library);
  const more = version > 1 ? ",flags={'no-writes'},description='reads'" : '';
  return `#!lua name=${name}\nredis.register_function{function_name='${own}',callback=function() return ${version} end${more}}`;
}

function payloadOf(libraries: readonly string[]): string {
  return sealed(`${libraries.map((library) => LIBRARY_OPCODE + stringOf(codeOf(library))).join('')}\x0a\0`);
}

/** At the cluster port, the same code may be loaded again. */
function add(t: Talk, words: Words, answer: Expected): void {
  const [all, added] = [t.harness.once(librariesOfRun), t.args.all('library')];
  const isReplaced = (library: string): boolean =>
    t.args.has('REPLACE')
      ? added.some((one) => partsOf(one).name === partsOf(library).name)
      : t.line.entrance.way === 'cluster' && added.includes(library);
  const after = [...(t.args.has('FLUSH') ? [] : all.filter((library) => !isReplaced(library))), ...added];
  const isDistinct = new Set(after.flatMap((library) => library.split(' ', 2))).size === 2 * after.length;
  if (t.expect(isDistinct ? answer : new Refusal('already exists'), words))
    all.splice(0, all.length, ...after);
}
