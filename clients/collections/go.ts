/** Generates the Go types, as gofmt would print them. */
import { type Argument, type Call, COLLECTIONS, type Collection } from './description.ts';
import {
  chainOf,
  decoderOf,
  docInTransactions,
  inTransactions,
  lowerFirst,
  NOTICE,
  type ReplyTypes,
  typeOf,
  upperFirst,
} from './language.ts';

const SCALARS = {
  field: 'string',
  value: '[]byte',
  member: 'string',
  text: 'string',
  integer: 'int64',
  real: 'float64',
};
const ARGUMENTS: Record<Argument, string> = {
  ...SCALARS,
  duration: 'time.Duration',
  fields: '...string',
  values: '...[]byte',
  members: '...string',
  texts: '...string',
  pairs: 'map[string][]byte',
  scores: 'map[string]float64',
};
const REPLIES: ReplyTypes = {
  ...SCALARS,
  nothing: '',
  flag: 'bool',
  pairs: 'map[string][]byte',
  scored: 'Scored',
  entry: 'StreamEntry',
  maybe: (of) => of,
  list: (of) => `[]${of}`,
  page: (of) => `Page[${of}]`,
};

const parametersOf = (call: Call): string[] =>
  call.parameters.map((one) => `${one.name} ${ARGUMENTS[one.type]}`);
const wordsOf = (call: Call): string => `c.at.words()${chainOf(call, ({ name }) => name)}`;
const commentOf = (call: Call, doc: string): string =>
  `// ${upperFirst(call.name)} ${lowerFirst(doc).replaceAll('`', '').replaceAll('. Returns', '. It returns')}`;

/** An absent result is `ErrNotFound`, and an absent item of a list is nil. */
function method(type: string, call: Call, context: readonly string[]): string {
  const { reply, mode } = call;
  const wait = mode === 'wait' ? ['wait time.Duration'] : [];
  const passed = [...context, 'words', ...wait].map((one) => one.replace(/ .*/, ''));
  const sent = `c.at.${mode}(${passed.join(', ')})`;
  const isOptional = typeof reply !== 'string' && reply.wrapper === 'maybe';
  const decoder = decoderOf(isOptional ? reply.of : reply, (name) => `as${upperFirst(name)}`);
  const [results, result] =
    reply === 'nothing'
      ? ['error', `failureOf(${sent})`]
      : [
          `(${typeOf(reply, REPLIES)}, error)`,
          `${isOptional ? 'ifPresent' : 'decoded'}(${decoder})(${sent})`,
        ];
  return `${commentOf(call, call.doc)}${isOptional ? '\n// The error is [ErrNotFound] if there is none.' : ''}
func (c ${type}) ${upperFirst(call.name)}(${[...context, ...parametersOf(call), ...wait].join(', ')}) ${results} {
	words := ${wordsOf(call)}
	return ${result}
}
`;
}

function buffered(type: string, call: Call): string {
  return `${commentOf(call, docInTransactions(call))}
func (c ${type}) ${upperFirst(call.name)}(${parametersOf(call).join(', ')}) {
	c.at.write(${wordsOf(call)})
}
`;
}

function typesOf(collection: Collection): string[] {
  const { name, doc, calls } = collection;
  return [
    `// ${name} is a key that holds ${lowerFirst(doc)}
type ${name} struct{ at collectionKey }

// ${name} returns the collection at this key. It sends no request.
func (c *Client) ${name}(key string) ${name} {
	return ${name}{collectionKey{c, key}}
}
`,
    ...calls.map((call) => method(name, call, ['ctx context.Context'])),
    `// Tx${name} is a [${name}] in a transaction. Read it before writing it.
type Tx${name} struct{ at keyInTransaction }

// ${name} returns the collection at this key.
func (tx *Tx) ${name}(key string) Tx${name} {
	return Tx${name}{keyInTransaction{tx, key}}
}
`,
    ...inTransactions(collection).map((call) =>
      call.mode === 'read' ? method(`Tx${name}`, call, []) : buffered(`Tx${name}`, call),
    ),
  ];
}

export function driver(): string {
  return `// ${NOTICE}

package envelopedb

import (
	"context"
	"time"
)

${COLLECTIONS.flatMap(typesOf).join('\n')}`;
}
