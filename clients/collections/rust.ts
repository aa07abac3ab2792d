/** Generates the Rust types, and the part of the conformance agent that calls them by name. */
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

const DATA = 'impl AsRef<[u8]>';
const many = (item: string): string => `impl IntoIterator<Item = ${item}>`;
/** The type in the driver, and the agent's method that reads such an argument. */
const ARGUMENTS: Record<Argument, readonly [string, string]> = {
  field: [DATA, 'data'],
  value: [DATA, 'data'],
  member: [DATA, 'data'],
  text: ['&str', 'text'],
  integer: ['i64', 'integer'],
  real: ['f64', 'real'],
  duration: ['Duration', 'duration'],
  fields: [many(DATA), 'list'],
  values: [many(DATA), 'list'],
  members: [many(DATA), 'list'],
  texts: [many(DATA), 'list'],
  pairs: [many(`(${DATA}, ${DATA})`), 'pairs'],
  scores: [many(`(${DATA}, f64)`), 'scores'],
};
const REPLIES: ReplyTypes = {
  field: 'Bytes',
  value: 'Bytes',
  member: 'Bytes',
  text: 'String',
  integer: 'i64',
  real: 'f64',
  nothing: '()',
  flag: 'bool',
  pairs: 'BTreeMap<Bytes, Bytes>',
  scored: 'Scored',
  entry: 'StreamEntry',
  maybe: (of) => `Option<${of}>`,
  list: (of) => `Vec<${of}>`,
  page: (of) => `Page<${of}>`,
};

const wordsOf = (call: Call): string => `self.0.words()${chainOf(call, ({ name }) => snake(name))}`;

function signatureOf({ name, parameters, mode }: Call): string {
  const own = parameters.map((one) => `${snake(one.name)}: ${ARGUMENTS[one.type][0]}`);
  return `${snake(name)}(${['&self', ...own, ...(mode === 'wait' ? ['wait: Duration'] : [])].join(', ')})`;
}

function method(call: Call): string {
  const decoder = decoderOf(call.reply, (name) => `replies::${name}`);
  return `/// ${call.doc}
pub async fn ${signatureOf(call)} -> Result<${typeOf(call.reply, REPLIES)}> {
    let words = ${wordsOf(call)};
    self.0.${call.mode}(words${call.mode === 'wait' ? ', wait' : ''}).await.map(${decoder})
}`;
}

function buffered(call: Call): string {
  return `/// ${docInTransactions(call)}
pub fn ${signatureOf(call)} {
    self.0.write(${wordsOf(call)});
}`;
}

function typeWith(
  { name, doc }: Collection,
  suffix: string,
  owner: string,
  place: string,
  methods: string[],
): string {
  return `/// ${doc}
#[derive(Clone, Debug)]
pub struct ${name}${suffix}(${place});

impl ${owner} {
    /// Returns the collection at this key. It sends no request.
    #[must_use]
    pub fn ${snake(name)}(&self, key: ${DATA}) -> ${name}${suffix} {
        ${name}${suffix}(${place}::new(self, key))
    }
}

impl ${name}${suffix} {
${indented(methods.join('\n\n'), '    ')}
}
`;
}

export function driver(): string {
  const types = COLLECTIONS.flatMap((one) => [
    typeWith(one, '', 'Client', 'CollectionKey', one.calls.map(method)),
    typeWith(
      one,
      'InTransaction',
      'Transaction',
      'KeyInTransaction',
      inTransactions(one).map((call) => (call.mode === 'read' ? method(call) : buffered(call))),
    ),
  ]);
  return `// ${NOTICE}

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;

use crate::collection_key::{CollectionKey, KeyInTransaction};
use crate::{Client, Page, Result, Scored, StreamEntry, Transaction, replies};

${types.join('\n')}`;
}

export function agent(): string {
  const dispatch = (name: string, owner: string, callsOf: (of: Collection) => readonly Call[]): string => {
    const arms = COLLECTIONS.flatMap((one) =>
      callsOf(one).map((call) => {
        const readers = call.parameters.map(({ type }) => ARGUMENTS[type][1]);
        if (call.mode === 'wait') readers.push('duration');
        const passed = readers.map((reader, at) => `args.${reader}(${at})`).join(', ');
        const made = `on.${snake(one.name)}(key).${snake(call.name)}(${passed})`;
        const isBuffered = owner === 'Transaction' && call.mode === 'write';
        return `("${one.name}", "${call.name}") => ${made}${isBuffered ? '' : '.await?'}.shape(),`;
      }),
    );
    return `pub async fn ${name}(on: &${owner}, call: &Call) -> Result<Json, Failure> {
    let (key, args) = (&call.key, Arguments(&call.args));
    Ok(match (call.collection.as_str(), call.call.as_str()) {
${indented(arms.join('\n'), '        ')}
        _ => return Err(Failure::Own("UNKNOWN_OP")),
    })
}
`;
  };
  return `// ${NOTICE}

#![allow(clippy::unit_arg, reason = "the shape of () is null")]

use envelopedb::{Client, Transaction};
use serde_json::Value as Json;

use crate::shapes::{Arguments, Shape};
use crate::wire::{Call, Failure};

${dispatch('on_client', 'Client', ({ calls }) => calls)}
${dispatch('in_transaction', 'Transaction', inTransactions)}`;
}
