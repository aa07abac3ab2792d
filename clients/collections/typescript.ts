/** Generates the TypeScript classes: the driver's, those of its transactions, and the embedded store's. */
import { type Argument, type Call, COLLECTIONS, type Collection, type Parameter } from './description.ts';
import {
  chainOf,
  decoderOf,
  docInTransactions,
  indented,
  inTransactions,
  lowerFirst,
  NOTICE,
  type ReplyTypes,
  typeOf,
} from './language.ts';

const SCALARS = { field: 'K', value: 'V', member: 'V', text: 'string', integer: 'number', real: 'number' };
const ARGUMENTS: Record<Argument, string> = {
  ...SCALARS,
  duration: 'number',
  fields: 'readonly K[]',
  values: 'readonly V[]',
  members: 'readonly V[]',
  texts: 'readonly string[]',
  pairs: 'Pairs<K, V>',
  scores: 'Pairs<V, number>',
};
const REPLIES: ReplyTypes = {
  ...SCALARS,
  nothing: 'void',
  flag: 'boolean',
  pairs: 'Map<K, V>',
  scored: 'Scored<V>',
  entry: 'StreamEntry<K, V>',
  maybe: (of) => `${of} | undefined`,
  list: (of) => (of.includes('|') ? `(${of})[]` : `${of}[]`),
  page: (of) => `Page<${of}>`,
};

const nameOf = ({ name, type }: Parameter): string => (type === 'duration' ? `${name}Ms` : name);
const wordsOf = (call: Call): string => `this.#at.words()${chainOf(call, nameOf, "'")}`;
const parametersOf = (call: Call): string[] =>
  call.parameters.map((one) => `${nameOf(one)}: ${ARGUMENTS[one.type]}`);
/** In `src`, `maybe` is a mark of the simulator. */
const decoderIn = (call: Call): string =>
  decoderOf(call.reply, (name) => `as.${name === 'maybe' ? 'optional' : name}`);

/** @param last The parameters after the call's own, with their types. */
function method(call: Call, last: readonly string[]): string {
  const passed = [wordsOf(call), ...last.map((one) => one.replace(/\??:.*/, ''))];
  return `/** ${call.doc} */
async ${call.name}(${[...parametersOf(call), ...last].join(', ')}): Promise<${typeOf(call.reply, REPLIES)}> {
  const as = this.#at.replies;
  return ${decoderIn(call)}(await this.#at.${call.mode}(${passed.join(', ')}));
}`;
}

function buffered(call: Call): string {
  return `/** ${docInTransactions(call)} */
${call.name}(${parametersOf(call).join(', ')}): this {
  this.#at.write(${wordsOf(call)});
  return this;
}`;
}

function file(imports: string, place: string, suffix: string, methods: (of: Collection) => string[]): string {
  const classes = COLLECTIONS.map(
    (collection) => `/** ${collection.doc} */
export class ${collection.name}${suffix}<K, V> {
  readonly #at: ${place}<K, V>;

  constructor(at: ${place}<K, V>) {
    this.#at = at;
  }

${indented(methods(collection).join('\n\n'), '  ')}
}
`,
  );
  return `// ${NOTICE}\n${imports}\n\n${classes.join('\n')}`;
}

export function driver(): string {
  const imports = `import type { Page, Pairs, Scored, StreamEntry } from '../../codec/collection_values.ts';
import type { CollectionKey } from './collection_key.ts';
import type { CallOptions, ReadOptions } from './options.ts';`;
  const last = {
    read: ['options?: ReadOptions'],
    write: ['options?: CallOptions'],
    wait: ['waitMs: number', 'options?: CallOptions'],
  };
  // If a write's result does not decode, the error must say that the write has taken effect.
  const withReplies = (call: Call): string =>
    method(call, last[call.mode]).replace('.replies;', call.mode === 'read' ? '$&' : '.writeReplies;');
  return file(imports, 'CollectionKey', 'Handle', ({ calls }) => calls.map(withReplies));
}

export function transactions(): string {
  const imports = `import type { Pairs, Scored, StreamEntry } from '../../codec/collection_values.ts';
import type { KeyInTransaction } from './collection_key.ts';`;
  return file(imports, 'KeyInTransaction', 'InTransaction', (collection) =>
    inTransactions(collection).map((one) => (one.mode === 'read' ? method(one, []) : buffered(one))),
  );
}

export function embedded(): string {
  const imports = `import type { Page, Pairs, Scored, StreamEntry } from '../codec/collection_values.ts';
import type { CollectionKey, CollectionWriteOptions, WaitOptions } from './collection_key.ts';`;
  const last = {
    read: [],
    write: ['options?: CollectionWriteOptions'],
    wait: ['waitMs: number', 'options?: WaitOptions'],
  };
  const classes = file(imports, 'CollectionKey', 'Handle', ({ calls }) =>
    calls.map((one) => method(one, last[one.mode])),
  );
  const readers = COLLECTIONS.map(({ name, calls }) => {
    const reads = calls.filter(({ mode }) => mode === 'read').map((one) => `'${one.name}'`);
    return `${lowerFirst(name)}(key: K): Pick<${name}Handle<K, V>, ${reads.join(' | ')}>;`;
  });
  const openers = COLLECTIONS.map(
    ({ name, doc }) => `/** ${doc} */
${lowerFirst(name)}(key: K): ${name}Handle<K, V> {
  return new ${name}Handle(this.collectionKey(key));
}`,
  );
  return `${classes}
/** The collections of a snapshot. */
export interface CollectionReaders<K, V> {
${indented(readers.join('\n'), '  ')}
}

/** The collections of a bucket. Fields have the encoding of keys, and members that of values. */
export abstract class Collections<K, V> {
  protected abstract collectionKey(key: K): CollectionKey<K, V>;

${indented(openers.join('\n\n'), '  ')}
}
`;
}

/** An embedded transaction is synchronous and sees its own writes, so it has all calls but the waits, with their results. */
export function embeddedTransactions(): string {
  const imports = `import type { Page, Pairs, Scored, StreamEntry } from '../codec/collection_values.ts';
import type { KeyInTransaction } from './collection_key.ts';`;
  const synchronous = (call: Call): string => `/** ${call.doc} */
${call.name}(${parametersOf(call).join(', ')}): ${typeOf(call.reply, REPLIES)} {
  const as = this.#at.replies;
  ${call.reply === 'nothing' ? '' : 'return '}${decoderIn(call)}(this.#at.call(${wordsOf(call)}));
}`;
  return file(imports, 'KeyInTransaction', 'InTransaction', ({ calls }) =>
    calls.filter(({ mode }) => mode !== 'wait').map(synchronous),
  );
}
