/** One process's instance of an ES module. It is linked and evaluated in the order of ECMA-262, "Cyclic Module Records". */
import type { Fields } from './overlay.ts';
import type { Imported } from './rewrite.ts';
import type { EsSource, Getters } from './sources.ts';

/** Anything that can be imported. */
export interface Importable {
  /** False while `getters` may still gain names. */
  readonly isComplete: boolean;
  link(): void;
  /** Returns a promise only while a top-level `await` is pending. */
  evaluate(): Promise<unknown> | undefined;
  getters(): Getters;
}

const NAMESPACES = new WeakMap<Importable, { readonly namespace: Fields; readonly isComplete: boolean }>();

export function namespaceOf(module: Importable): Fields {
  const known = NAMESPACES.get(module);
  if (known?.isComplete) return known.namespace;
  const namespace: Fields =
    known?.namespace ?? Object.create(null, { [Symbol.toStringTag]: { value: 'Module' } });
  for (const [name, get] of [...module.getters()].sort(([a], [b]) => (a < b ? -1 : 1)))
    if (!(name in namespace)) Object.defineProperty(namespace, name, { get, enumerable: true });
  NAMESPACES.set(module, { namespace, isComplete: module.isComplete });
  return namespace;
}

/** A built-in, CommonJS or JSON module. Its names are known once it has run. */
export function importableOf(load: () => unknown): Importable {
  const getters: Getters = new Map();
  return {
    get isComplete() {
      return getters.size > 0;
    },
    link() {},
    evaluate() {
      if (getters.size > 0) return undefined;
      const exported = load() as Fields;
      for (const name of Object.keys(exported ?? {})) getters.set(name, () => exported[name]);
      getters.set('default', () => exported);
      return undefined;
    },
    getters: () => getters,
  };
}

export class EsModule implements Importable {
  readonly #file: string;
  readonly #source: EsSource;
  readonly #find: (specifier: string) => Importable;
  readonly #own: Getters = new Map();
  readonly #steps: Iterator<void> | AsyncIterator<void>;
  /** With the names of `export *`. It is kept once those are final. */
  #all: Getters | null = null;
  #state: 'new' | 'linked' | 'started' | { readonly error: unknown } = 'new';
  #pending: Promise<unknown> | undefined;
  /** Ends cycles of `export *`. */
  #isListing = false;

  constructor(
    file: string,
    source: EsSource,
    globals: object,
    importer: unknown,
    find: (specifier: string) => Importable,
  ) {
    this.#file = file;
    this.#source = source;
    this.#find = find;
    const imports = Object.create(null);
    for (const [local, imported] of source.outline.imports)
      Object.defineProperty(imports, local, { get: this.#lazyGetter(imported) });
    for (const [name, imported] of source.outline.reexports) this.#own.set(name, this.#lazyGetter(imported));
    this.#steps = source.bind(globals, imports)(importer, (getters) => {
      for (const [name, get] of getters) this.#own.set(name, get);
    });
    this.#steps.next();
  }

  get isComplete(): boolean {
    return this.#all !== null;
  }

  /** Finds and compiles all that it imports, before any of it runs. */
  link(): void {
    if (this.#state !== 'new') return;
    this.#state = 'linked';
    for (const specifier of this.#source.outline.requests) this.#find(specifier).link();
  }

  evaluate(): Promise<unknown> | undefined {
    if (typeof this.#state === 'object') throw this.#state.error;
    if (this.#state === 'started') return this.#pending;
    this.#state = 'started';
    try {
      const awaited = [...this.#source.outline.requests].flatMap(
        (specifier) => this.#find(specifier).evaluate() ?? [],
      );
      const running = awaited.length === 0 ? this.#run() : Promise.all(awaited).then(() => this.#run());
      this.#pending = running?.then(() => {
        this.#pending = undefined;
      });
      return this.#pending;
    } catch (error) {
      this.#state = { error };
      throw error;
    }
  }

  getters(): Getters {
    if (this.#all !== null || this.#isListing) return this.#all ?? this.#own;
    this.#isListing = true;
    const starred = this.#source.outline.stars.flatMap((specifier) => [...this.#find(specifier).getters()]);
    this.#isListing = false;
    return new Map([...starred.filter(([name]) => name !== 'default'), ...this.#own]);
  }

  #run(): Promise<unknown> | undefined {
    const { imports, reexports, stars } = this.#source.outline;
    if (stars.every((specifier) => this.#find(specifier).isComplete)) this.#all = this.getters();
    for (const imported of [...imports.values(), ...reexports.values()])
      if (this.#find(imported.from).isComplete) this.#getter(imported);
    const step = this.#steps.next();
    return step instanceof Promise ? step : undefined;
  }

  #lazyGetter(imported: Imported): () => unknown {
    let get: (() => unknown) | undefined;
    return () => {
      get ??= this.#getter(imported);
      return get();
    };
  }

  #getter({ from, name }: Imported): () => unknown {
    const module = this.#find(from);
    const get = name === null ? () => namespaceOf(module) : module.getters().get(name);
    if (get === undefined)
      throw new SyntaxError(`${this.#file}: the module '${from}' has no export named '${name}'`);
    return get;
  }
}
