/**
 * A few large libraries serve commands that most nodes never get. The core cannot wait for an `import()`, and a user's bundler would
 * leave out a file that is read by its name. So the bundle has each as a string, which V8 compiles at the first call.
 */
import { transformSync } from 'esbuild';
import type { Plugin } from 'rolldown';

/** The file of each, and what we import from it. `library()` returns its real exports. */
const LIBRARIES: readonly (readonly [file: RegExp, exported: string])[] = [
  [/@orama[/\\]stemmers[/\\]dist[/\\]\w+\.js$/, 'const stemmer = (word) => library().stemmer(word)'],
  [
    /re2js[/\\]build[/\\]index\.js$/,
    'const RE2JS = { compile: (source) => library().RE2JS.compile(source) }',
  ],
];

export const LAZY_LIBRARIES: Plugin = {
  name: 'lazy libraries',
  transform: {
    filter: { id: LIBRARIES.map(([file]) => file) },
    handler(source, id) {
      const [, exported] = LIBRARIES.find(([file]) => file.test(id)) ?? [];
      const { code } = transformSync(source, {
        format: 'cjs',
        minifyWhitespace: true,
        legalComments: 'none',
      });
      const body = JSON.stringify(`'use strict'; const module = {}; ${code}; return module.exports;`);
      return `import { compileFunction } from 'node:vm';
        let loaded;
        const library = () => (loaded ??= compileFunction(${body})());
        export ${exported};`;
    },
  },
};
