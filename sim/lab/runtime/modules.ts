/** The modules of one life of a process, with its `require` and `import`. */
import { createRequire, isBuiltin } from 'node:module';
import { dirname } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { unwatched } from '../guard.ts';
import type { Builtins } from './builtins.ts';
import { EsModule, type Importable, importableOf, namespaceOf } from './es_module.ts';
import type { EventLoop } from './event_loop.ts';
import { explainAddon } from './not_simulated.ts';
import { codedError, defineLazily, type Fields } from './overlay.ts';
import type { Launch } from './process_object.ts';
import { IMPORT } from './rewrite.ts';
import type { Sources } from './sources.ts';

/** CommonJS's `module`. */
interface CommonModule extends Fields {
  exports: unknown;
}

/** The store works without the addon that this file loads, so no failure may be blamed on that. */
const OPTIONAL_ADDON = /[/\\]src[/\\]io[/\\]node[/\\]koffi\.[jt]s$/;

export class Modules {
  readonly #loop: EventLoop;
  readonly #entry: string;
  readonly #replacements: Launch['modules'];
  readonly #sources: Sources;
  readonly #builtins: Builtins;
  readonly #globals: object;
  readonly #cache: Record<string, CommonModule | undefined> = Object.create(null);
  readonly #imported = new Map<string, Importable>();
  /** The latest native addon that the process has tried to load. */
  #addon: { readonly file: string; readonly atMs: number } | null = null;

  constructor(loop: EventLoop, launch: Launch, sources: Sources, builtins: Builtins, globals: object) {
    this.#loop = loop;
    this.#entry = launch.file;
    this.#replacements = launch.modules;
    this.#sources = sources;
    this.#builtins = builtins;
    this.#globals = globals;
  }

  /** A library that goes on without its addon is no reason for a later failure. */
  get addonAdvice(): string | undefined {
    const addon = this.#addon;
    return addon?.atMs === this.#loop.environment.clock.monotonicMs()
      ? explainAddon(addon.file, this.#loop.imports)
      : undefined;
  }

  /** As in Node, CommonJS starts in a callback and an ES module in a microtask, which decides whether ticks or promises go first. */
  start(): Promise<unknown> | null {
    if (this.#sources.get(this.#entry).format === 'module') return this.#import(this.#entry);
    this.#require(this.#entry, null);
    return null;
  }

  requireFrom(place: string | URL): unknown {
    const from = String(place).startsWith('file:') ? fileURLToPath(place) : String(place);
    if (OPTIONAL_ADDON.test(from)) throw codedError('ERR_DLOPEN_DISABLED', 'native addons are not simulated');
    const resolve = (specifier: string, options?: { paths: string[] }): string =>
      options === undefined
        ? this.#resolve(specifier, from, 'require')
        : unwatched(() => createRequire(from).resolve(specifier, options));
    return Object.assign((specifier: string) => this.#require(resolve(specifier), this.#cache[from]), {
      resolve: Object.assign(resolve, {
        paths: (specifier: string) => createRequire(from).resolve.paths(specifier),
      }),
      cache: this.#cache,
      main: this.#cache[this.#entry],
      extensions: {},
    });
  }

  /** A replacement itself gets the module that it replaces. */
  #resolve(specifier: string, from: string, by: 'require' | 'import'): string {
    const replacing = (name: string): string | undefined => {
      const file = this.#replacements.get(name);
      return file === from ? undefined : file;
    };
    let file = replacing(isBuiltin(specifier) ? specifier.replace(/^node:/, '') : specifier);
    if (file === undefined) {
      const found = this.#sources.resolve(specifier, from, by);
      file = replacing(found) ?? found;
    }
    if (file !== this.#entry && !this.#loop.imports.has(file))
      this.#loop.imports.set(file, { from, specifier });
    return file;
  }

  #require(file: string, parent?: CommonModule | null): unknown {
    if (isBuiltin(file)) return this.#builtins.get(file);
    const cached = this.#cache[file];
    if (cached !== undefined) return cached.exports;
    if (file.endsWith('.node')) this.#addon = { file, atMs: this.#loop.environment.clock.monotonicMs() };
    const source = this.#sources.get(file);
    const path = dirname(file);
    const module: CommonModule = {
      id: parent === null ? '.' : file,
      filename: file,
      path,
      exports: {},
      loaded: false,
      parent,
      children: [],
      paths: [],
    };
    this.#cache[file] = module;
    module.require = this.requireFrom(file);
    try {
      if (source.format === 'json') module.exports = JSON.parse(source.text);
      else if (source.format === 'module') module.exports = this.#requireEsModule(file);
      else
        source
          .bind(this.#globalsFor(file, source))
          .call(module.exports, module.exports, module.require, module, file, path, this.#importerOf(file));
    } catch (error) {
      delete this.#cache[file];
      throw error;
    }
    module.loaded = true;
    return module.exports;
  }

  #requireEsModule(file: string): unknown {
    const module = this.#importable(file);
    module.link();
    if (module.evaluate() !== undefined)
      throw codedError('ERR_REQUIRE_ASYNC_MODULE', `${file} has a top-level await, so it needs import()`);
    const namespace = namespaceOf(module);
    if ('module.exports' in namespace) return namespace['module.exports'];
    if (!('default' in namespace)) return namespace;
    return Object.create(null, {
      __esModule: { value: true, enumerable: true },
      ...Object.getOwnPropertyDescriptors(namespace),
    });
  }

  async #import(file: string): Promise<Fields> {
    const module = this.#importable(file);
    module.link();
    await null;
    await module.evaluate();
    return namespaceOf(module);
  }

  #importable(file: string): Importable {
    const known = this.#imported.get(file);
    if (known !== undefined) return known;
    const source = isBuiltin(file) ? null : this.#sources.get(file);
    const find = (specifier: string): Importable =>
      this.#importable(this.#resolve(specifier, file, 'import'));
    const module =
      source?.format === 'module'
        ? new EsModule(file, source, this.#globalsFor(file, source), this.#importerOf(file), find)
        : importableOf(() => this.#require(file));
    this.#imported.set(file, module);
    return module;
  }

  /** Libraries hide `import()` from compilers with `new Function`. Node's own would load the module outside the process. */
  #globalsFor(file: string, { hidesImport }: { readonly hidesImport: boolean }): object {
    if (!hidesImport) return this.#globals;
    const make = (_real: unknown, texts: unknown[]): object => {
      const text = String(Function(...texts.map(String))).replaceAll(/\bimport(?=\s*\()/g, IMPORT);
      return Function(
        '$globals',
        IMPORT,
        `with ($globals) return ${text}`,
      )(this.#globals, this.#importerOf(file));
    };
    const own = new Proxy(Function, { construct: make, apply: (real, _this, texts) => make(real, texts) });
    return Object.create(this.#globals, { Function: { value: own } });
  }

  /** Stands for the word `import` in `import(...)` and `import.meta`. */
  #importerOf(file: string): unknown {
    const importer = async (specifier: unknown) =>
      this.#import(this.#resolve(String(specifier), file, 'import'));
    defineLazily(importer, 'meta', () => ({
      url: pathToFileURL(file).href,
      filename: file,
      dirname: dirname(file),
      main: file === this.#entry,
      resolve: (specifier: string) => this.#sources.urlOf(specifier, file),
    }));
    return importer;
  }
}
