/** Finds and compiles the files of applications. The results hold no state, so all processes and runs of a thread share them. */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, statSync } from 'node:fs';
import { createRequire, stripTypeScriptTypes } from 'node:module';
import { basename, dirname, extname, join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { Script } from 'node:vm';
import { decodeText } from '../../../src/codec/text_encoding.ts';
import { unwatched } from '../guard.ts';
import type { Libraries } from './libraries.ts';
import { type Callback, codedError } from './overlay.ts';
import { IMPORT, Rewritten } from './rewrite.ts';
import { APPLICATION_FILES } from './stacks.ts';

export type Getters = Map<string, () => unknown>;

export interface EsSource {
  readonly format: 'module';
  readonly outline: Rewritten;
  /** It has `import()` in the text of a `new Function`. */
  readonly hidesImport: boolean;
  /** The generator's first step hoists functions and reports the exports. Its second runs the module. */
  readonly bind: (
    globals: object,
    imports: object,
  ) => (
    importer: unknown,
    onExports: (getters: [string, () => unknown][]) => void,
  ) => Iterator<void> | AsyncIterator<void>;
}

export type Source =
  | EsSource
  | {
      readonly format: 'commonjs';
      readonly hidesImport: boolean;
      readonly bind: (globals: object) => Callback;
    }
  | { readonly format: 'json'; readonly text: string };

const HIDDEN_IMPORT = /\bFunction\s*\([^()]{0,200}\bimport\s*\(/;
const TYPESCRIPT = /\.[cm]?ts$/;
const COMPILE_FIRST = 'compile it first, as with tsc, and give the lab the compiled file';

export class Sources {
  readonly #libraries: Libraries;
  readonly #compiled = new Map<string, { readonly source: Source; readonly changedMs: number | undefined }>();
  readonly #resolved = new Map<string, string>();

  constructor(libraries: Libraries) {
    this.#libraries = libraries;
  }

  /** Forgets the application's own files that have changed, as under a test runner that watches them. */
  refresh(): void {
    for (const [file, { changedMs }] of this.#compiled)
      if (!file.includes('node_modules') && changedMsOf(file) !== changedMs) this.#compiled.delete(file);
  }

  /** The path of a file, or the name of a built-in module. */
  resolve(specifier: string, from: string, by: 'require' | 'import'): string {
    const key = `${by}\0${from}\0${specifier}`;
    const found =
      this.#resolved.get(key) ??
      unwatched(() =>
        by === 'require' ? createRequire(from).resolve(specifier) : this.#findImport(specifier, from),
      );
    this.#resolved.set(key, found);
    return found;
  }

  urlOf(specifier: string, from: string): string {
    return unwatched(() => this.#libraries.resolve(specifier, pathToFileURL(from).href));
  }

  get(file: string): Source {
    const compiled =
      this.#compiled.get(file) ??
      unwatched(() => ({ changedMs: changedMsOf(file), source: this.#compile(file) }));
    this.#compiled.set(file, compiled);
    return compiled.source;
  }

  /** Compiles the text of a worker with `eval`, and returns the path that stands for it. */
  define(text: string): string {
    const file = resolve(`[worker eval ${createHash('sha256').update(text).digest('hex').slice(0, 12)}]`);
    APPLICATION_FILES.add(file);
    if (!this.#compiled.has(file))
      this.#compiled.set(file, { changedMs: undefined, source: this.#script(file, text, undefined) });
    return file;
  }

  #findImport(specifier: string, from: string): string {
    const url = this.urlOf(specifier, from);
    if (url.startsWith('node:')) return url;
    const file = fileURLToPath(url);
    if (statSync(file, { throwIfNoEntry: false })?.isFile()) return file;
    throw codedError('ERR_MODULE_NOT_FOUND', `Cannot find module '${file}' imported from ${from}`);
  }

  #compile(file: string): Source {
    const extension = extname(file);
    // Libraries catch this, and go on without their optional addon.
    if (extension === '.node')
      throw codedError('ERR_DLOPEN_DISABLED', `native addons are not simulated: ${file}`);
    if (!existsSync(file)) throw codedError('MODULE_NOT_FOUND', `Cannot find module '${file}'`);
    const read = readFileSync(file, 'utf8')
      .replace(/^\uFEFF/, '')
      .replace(/^#!/, '//');
    if (extension === '.json') return { format: 'json', text: read };
    APPLICATION_FILES.add(file);
    const text = TYPESCRIPT.test(file) ? withoutTypes(read, file) : read;
    const type = /^\.m[jt]s$/.test(extension)
      ? 'module'
      : /^\.c[jt]s$/.test(extension)
        ? 'commonjs'
        : packageType(dirname(file));
    return this.#script(file, text, type);
  }

  #script(file: string, text: string, type: string | undefined): Source {
    if (type === 'module') return this.#esModule(file, text);
    try {
      return this.#commonJs(file, text);
    } catch (error) {
      if (type === undefined && /\b(import|export|await)\b/.test(text)) return this.#esModule(file, text);
      // Unlike V8, the parser says where the mistake is.
      this.#rewrite(file, text, 'commonjs');
      throw error;
    }
  }

  #commonJs(file: string, text: string): Source {
    const body = /\bimport\s*\(/.test(text) ? this.#rewrite(file, text, 'commonjs').body : text;
    const head = `with ($globals) return function (exports, require, module, __filename, __dirname, ${IMPORT}) {`;
    return {
      format: 'commonjs',
      hidesImport: HIDDEN_IMPORT.test(text),
      bind: compileFunction(file, head, body),
    };
  }

  #esModule(file: string, text: string): Source {
    const outline = this.#rewrite(file, text, 'module');
    const getters = [...outline.exports].map(([name, local]) => `[${JSON.stringify(name)}, () => ${local}]`);
    const generator = `${outline.hasTopLevelAwait ? 'async ' : ''}function* (${IMPORT}, $onExports)`;
    const head = `with ($globals) with ($imports) return ${generator} { 'use strict'; $onExports([${getters}]); yield;`;
    return {
      format: 'module',
      outline,
      hidesImport: HIDDEN_IMPORT.test(text),
      bind: compileFunction(file, head, outline.body),
    };
  }

  #rewrite(file: string, text: string, sourceType: 'module' | 'commonjs'): Rewritten {
    try {
      return new Rewritten(text, this.#libraries.parse(text, { ecmaVersion: 'latest', sourceType }));
    } catch (error) {
      const why = text.includes('\0') ? 'save it as UTF-8' : (error as Error).message;
      const advice = TYPESCRIPT.test(file) ? `. If it has decorators, ${COMPILE_FIRST}` : '';
      throw new SyntaxError(`${file}: ${why}${advice}`);
    }
  }
}

function compileFunction<Bind>(filename: string, head: string, body: string): Bind {
  return new Script(`(function ($globals, $imports) { ${head}\n${body}\n} })`, {
    filename,
    lineOffset: -1,
  }).runInThisContext();
}

function changedMsOf(file: string): number | undefined {
  return statSync(file, { throwIfNoEntry: false })?.mtimeMs;
}

function packageType(folder: string): string | undefined {
  if (basename(folder) === 'node_modules') return undefined;
  const manifest = join(folder, 'package.json');
  if (existsSync(manifest)) return JSON.parse(decodeText(readFileSync(manifest)) ?? '').type;
  return dirname(folder) === folder ? undefined : packageType(dirname(folder));
}

function withoutTypes(text: string, file: string): string {
  try {
    return stripTypeScriptTypes(text);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const advice = code === 'ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX' ? `: ${COMPILE_FIRST}` : '';
    throw Object.assign(new SyntaxError(`${file}: ${message.trim()}${advice}`), { code });
  }
}
