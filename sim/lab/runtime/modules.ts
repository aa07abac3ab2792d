/** The modules of one life of a process, with its `require` and `import`. */
import { createRequire, isBuiltin } from 'node:module';
import { dirname } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { unwatched } from '../guard.ts';
import type { Builtins } from './builtins.ts';
import { EsModule, type Importable, importableOf, namespaceOf } from './es_module.ts';
import { codedError, defineLazily, type Fields } from './overlay.ts';
import type { Sources } from './sources.ts';

/** CommonJS's `module`. */
interface CommonModule extends Fields {
  exports: unknown;
}

export class Modules {
  readonly #entry: string;
  readonly #sources: Sources;
  readonly #builtins: Builtins;
  readonly #globals: object;
  readonly #cache: Record<string, CommonModule | undefined> = Object.create(null);
  readonly #imported = new Map<string, Importable>();

  constructor(entry: string, sources: Sources, builtins: Builtins, globals: object) {
    this.#entry = entry;
    this.#sources = sources;
    this.#builtins = builtins;
    this.#globals = globals;
  }

  /** As in Node, CommonJS starts in a callback and an ES module in a microtask, which decides whether ticks or promises go first. */
  start(): Promise<unknown> | null {
    if (this.#sources.get(this.#entry).format === 'module') return this.#import(this.#entry);
    this.#require(this.#entry, null);
    return null;
  }

  requireFrom(place: string | URL): unknown {
    const from = String(place).startsWith('file:') ? fileURLToPath(place) : String(place);
    const resolve = (specifier: string, options?: { paths: string[] }): string =>
      options === undefined
        ? this.#sources.resolve(specifier, from, 'require')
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

  #require(file: string, parent?: CommonModule | null): unknown {
    if (isBuiltin(file)) return this.#builtins.get(file);
    const cached = this.#cache[file];
    if (cached !== undefined) return cached.exports;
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
          .bind(this.#globals)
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
      this.#importable(this.#sources.resolve(specifier, file, 'import'));
    const module =
      source?.format === 'module'
        ? new EsModule(file, source, this.#globals, this.#importerOf(file), find)
        : importableOf(() => this.#require(file));
    this.#imported.set(file, module);
    return module;
  }

  /** Stands for the word `import` in `import(...)` and `import.meta`. */
  #importerOf(file: string): unknown {
    const importer = async (specifier: unknown) =>
      this.#import(this.#sources.resolve(String(specifier), file, 'import'));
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
