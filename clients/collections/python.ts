/** Generates the Python classes: those for asyncio, and the blocking ones that wrap them. */
import { type Argument, type Call, COLLECTIONS, type Collection } from './description.ts';
import {
  chainOf,
  decoderOf,
  docInTransactions,
  indented,
  inTransactions,
  NOTICE,
  type ReplyTypes,
  snake,
  typeOf,
} from './language.ts';

const PLAIN = { text: 'str', integer: 'int', real: 'float' };
const ARGUMENTS: Record<Argument, string> = {
  ...PLAIN,
  field: 'Data',
  value: 'Data',
  member: 'Data',
  duration: 'Duration',
  fields: 'Data',
  values: 'Data',
  members: 'Data',
  texts: 'str',
  pairs: 'Mapping[D, Data]',
  scores: 'Mapping[D, float]',
};
const VARIADIC: readonly Argument[] = ['fields', 'values', 'members', 'texts'];
const REPLIES: ReplyTypes = {
  ...PLAIN,
  field: 'bytes',
  value: 'bytes',
  member: 'bytes',
  nothing: 'None',
  flag: 'bool',
  pairs: 'dict[bytes, bytes]',
  scored: 'Scored',
  entry: 'StreamEntry',
  maybe: (of) => `${of} | None`,
  list: (of) => `list[${of}]`,
  page: (of) => `Page[${of}]`,
};
const headOf = (excused: string): string => `# ${NOTICE}\n# ruff: noqa: ${excused}\n# fmt: off`;
const TIMEOUT = 'timeout: float | None = None';
const OPTIONS = {
  read: ['consistency: Consistency = "linearizable"', TIMEOUT],
  write: [TIMEOUT],
  wait: ['wait: Duration', TIMEOUT],
};

const wordsOf = (call: Call): string => `self._at.words()${chainOf(call, ({ name }) => snake(name))}`;
const docstring = (doc: string): string => `"""${doc}"""`;

function signatureOf({ name, parameters }: Call, options: readonly string[]): string {
  const own = parameters.map(
    (one) => `${VARIADIC.includes(one.type) ? '*' : ''}${snake(one.name)}: ${ARGUMENTS[one.type]}`,
  );
  const star = options.length === 0 || own.at(-1)?.startsWith('*') ? [] : ['*'];
  const generic = own.some((one) => one.includes('Mapping[D')) ? '[D: Data]' : '';
  return `${snake(name)}${generic}(${['self', ...own, ...star, ...options].join(', ')})`;
}

function method(call: Call, options: readonly string[]): string {
  const passed = [wordsOf(call), ...options.map((one) => one.replace(/:.*/, ''))];
  const sent = `await self._at.${call.mode}(${passed.join(', ')})`;
  const decoder = decoderOf(call.reply, (name) => `replies.as_${name}`);
  return `async def ${signatureOf(call, options)} -> ${typeOf(call.reply, REPLIES)}:
    ${docstring(call.doc)}
    ${call.reply === 'nothing' ? sent : `return ${decoder}(${sent})`}`;
}

function buffered(call: Call): string {
  return `def ${signatureOf(call, [])} -> None:
    ${docstring(docInTransactions(call))}
    self._at.write(${wordsOf(call)})`;
}

function classOf(head: string, doc: string, members: readonly string[], gap = '\n\n'): string {
  return `class ${head}:\n    ${docstring(doc)}\n\n${indented(members.join(gap), '    ')}\n`;
}

const holding = (place: string): string => `def __init__(self, at: ${place}) -> None:\n    self._at = at`;

/** The methods with which a bucket or a transaction returns each collection. */
function openers(
  prefix: string,
  suffix: string,
  parameters: string,
  body: (of: Collection) => string,
): string[] {
  return COLLECTIONS.map(
    (one) => `def ${snake(one.name)}(self, ${parameters}) -> ${prefix}${one.name}${suffix}:
    ${docstring(one.doc)}
    return ${prefix}${one.name}${suffix}(${body(one)})`,
  );
}

const IN_BUCKET = 'key: Data, *, bucket: str | None = None';
const BUCKET_DOC = 'The collections of a bucket.';
const TRANSACTION_DOC = 'The collections in a transaction.';

export function asynchronous(): string {
  const classes = COLLECTIONS.flatMap((one) => [
    classOf(`Async${one.name}`, one.doc, [
      holding('CollectionKey'),
      ...one.calls.map((call) => method(call, OPTIONS[call.mode])),
    ]),
    classOf(`Async${one.name}InTransaction`, one.doc, [
      holding('KeyInTransaction'),
      ...inTransactions(one).map((call) => (call.mode === 'read' ? method(call, []) : buffered(call))),
    ]),
  ]);
  const abstract = (signature: string): string => `@abstractmethod\ndef _collection(self, ${signature}: ...`;
  const ofBucket = classOf('AsyncCollections(ABC)', BUCKET_DOC, [
    abstract('key: Data) -> CollectionKey'),
    ...openers('Async', '', 'key: Data', () => 'self._collection(key)'),
  ]);
  const ofTransaction = classOf('AsyncCollectionsInTransaction(ABC)', TRANSACTION_DOC, [
    abstract('key: Data, bucket: str | None) -> KeyInTransaction'),
    ...openers('Async', 'InTransaction', IN_BUCKET, () => 'self._collection(key, bucket)'),
  ]);
  return `${headOf('E501')}
"""Typed hashes, lists, sets, sorted sets and streams, for asyncio."""

from abc import ABC, abstractmethod
from collections.abc import Mapping

from . import _replies as replies
from ._collection_key import CollectionKey, KeyInTransaction
from ._replies import Page, Scored, StreamEntry
from ._values import Consistency, Data, Duration


${[...classes, ofBucket, ofTransaction].join('\n\n')}`;
}

export function blocking(): string {
  const wrap = (
    name: string,
    doc: string,
    calls: readonly Call[],
    isBuffered: (call: Call) => boolean,
  ): string => {
    const members = calls.map((call) => {
      const inner = `inner.Async${name}.${snake(call.name)}`;
      return `${snake(call.name)} = ${isBuffered(call) ? `_wrapping(${inner}, lambda _: None)` : `_blocking(${inner})`}`;
    });
    return classOf(`${name}(_Facade[inner.Async${name}])`, doc, members, '\n');
  };
  const classes = COLLECTIONS.flatMap((one) => [
    wrap(one.name, one.doc, one.calls, () => false),
    wrap(`${one.name}InTransaction`, one.doc, inTransactions(one), ({ mode }) => mode === 'write'),
  ]);
  const ofBucket = classOf('Collections', BUCKET_DOC, [
    '_inner: inner.AsyncCollections',
    ...openers('', '', 'key: Data', ({ name }) => `self._inner.${snake(name)}(key)`),
  ]);
  const ofTransaction = classOf('CollectionsInTransaction', TRANSACTION_DOC, [
    '_inner: inner.AsyncCollectionsInTransaction',
    ...openers(
      '',
      'InTransaction',
      IN_BUCKET,
      ({ name }) => `self._inner.${snake(name)}(key, bucket=bucket)`,
    ),
  ]);
  return `${headOf('I001')}
"""Typed hashes, lists, sets, sorted sets and streams, for threads."""

from . import _collections as inner
from ._facade import _Facade, _blocking, _wrapping
from ._values import Data


${[...classes, ofBucket, ofTransaction].join('\n\n')}`;
}
