/** Each program must print the same and end alike in real Node and in the simulator. */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { real, simulated, written } from './programs.ts';

const MAIN = fileURLToPath(new URL('behaviour/main.cjs', import.meta.url));

const MODULES: Record<string, Record<string, string>> = {
  'bindings are live, and functions are hoisted across a cycle': {
    'a.mjs': `import { count, add } from './b.mjs'; export function early() { return 'hoisted' } export let late = 1
      add(); console.log(count); try { count = 5 } catch (error) { console.log(error.name) }`,
    'b.mjs': `import { early, late } from './a.mjs'; export let count = 0; export const add = () => count++;
      console.log(early()); try { late } catch (error) { console.log(error.name) }`,
  },
  'all forms of export work': {
    'a.mjs': `import * as all from './b.mjs'; import C from './c.mjs'; import f from './e.mjs'
      console.log(Object.keys(all).filter((name) => name !== 'module.exports'), all.default, all['a b'], all.rest, all.space.c, new C().x, f(), this)`,
    'b.mjs': `export * from './c.mjs'; export * as space from './c.mjs'; export * from './d.cjs'; export { sep as slash } from 'path'
      export const { x, y: [z = 3], ...rest } = { x: 1, y: [], w: 2 }; export { z as 'a b' }
      export
      default (1, 2)`,
    'c.mjs': 'export default class { x = 7 }\n[0].map(String); export class c {}',
    'd.cjs': 'exports.d = 4',
    'e.mjs': 'export default function f() { return f.name } // no line end',
  },
  'a top-level await holds up only the importers': {
    'a.mjs': "import './b.mjs'; import './c.mjs'; console.log('a')",
    'b.mjs': "console.log('b'); await new Promise((done) => setTimeout(done)); console.log('b again')",
    'c.mjs': "process.nextTick(console.log, 'tick'); Promise.resolve('promise').then(console.log)",
  },
  'a module imports from the index that exports it': {
    'a.mjs': "import { sum } from './index.mjs'; console.log(sum())",
    'index.mjs': "export * from './b.mjs'; export * from './c.cjs'; export default function () { return 1 }",
    'b.mjs':
      "import one, { two } from './index.mjs'; const first = one(); export const sum = () => first + two",
    'c.cjs': 'exports.two = 2',
  },
  'too many listeners give a warning': {
    'a.cjs':
      "process.on('warning', (w) => console.log(w.name, w.count)); for (let n = 0; n < 12; n++) process.on('x', Date)",
  },
  'an await that never settles gives code 13': { 'a.mjs': 'console.log(1); await new Promise(() => {})' },
  'a package gives import and require their own files': {
    'a.js': `import p from 'p'; import own from '#own' with { type: 'json' }; import { createRequire } from 'module';
      console.log(p, await createRequire(import.meta.url)('p'), own, import.meta.resolve('p').slice(-7), 'import(x)')`,
    'package.json': '{ "type": "module", "imports": { "#own": "./own.json" } }',
    'own.json': '[1]',
    'node_modules/p/package.json': '{ "exports": { "import": "./i.mjs", "require": "./r.js" } }',
    'node_modules/p/i.mjs': "export default 'imported'",
    'node_modules/p/r.js': "module.exports = import('./i.mjs').then((m) => 'required, ' + m.default); return",
  },
  'failed imports reject, each time': {
    'a.mjs': `for (const name of ['./b.mjs', './b.mjs', './c.mjs', './d.mjs', './e.mjs', './e.mjs', 'missing'])
      await import(name).catch((error) => console.log(error.name, error.code))`,
    'b.mjs': "console.log('once'); throw new RangeError()",
    'c.mjs': "import { nothing } from 'node:path'",
    'd.mjs': 'let let',
    'e.mjs': "import './missing.mjs'",
  },
  'CommonJS has cycles, a cache and globals': {
    'a.cjs': `exports.early = 1; global.shared = 2; require('./b'); delete require.cache[require.resolve('./b')]; require('./b');
      console.log(this === exports, module.id, globalThis.process === require('process'))`,
    'b/index.js': "console.log(require('../a.cjs'), shared, require.main === module, module.parent.id)",
  },
  'a shebang, a BOM and CRLF keep the places in a stack': {
    'a.mjs':
      "#!/usr/bin/env node\r\nimport {\r\n sep } from 'path'; import './b.cjs'; export const e = new Error()\r\nconsole.log(/a.mjs[:\\d]+/.exec(e.stack)[0])",
    'b.cjs': "\uFEFFconsole.log(require('./c.json'))",
    'c.json': '\uFEFF"é"',
  },
};

async function expectAlike(file: string, ...args: string[]): Promise<void> {
  const right = await real(file, ...args);
  expect(right.stdout).not.toEqual([]);
  expect(await simulated(file, ...args)).toEqual(right);
}

it.each<string>(createRequire(MAIN)(MAIN))('%s', (name) => expectAlike(MAIN, name));

it.each(Object.keys(MODULES))('%s', (name) => expectAlike(written(MODULES[name])));
