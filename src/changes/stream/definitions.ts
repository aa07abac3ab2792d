/** The **definitions** of a database are its search and vector indexes and its libraries of functions, as the commands that make them. */

import { EnvelopeError } from '../../base/errors.ts';
import { ReplyReader } from '../../client/reply_reader.ts';
import { bytesOfText, byteTextOf } from '../../codec/byte_text.ts';
import { equalBytes, fromUtf8, utf8 } from '../../codec/bytes.ts';
import { hasSlot } from '../../codec/slots.ts';
import { DATA_COMMANDS } from '../../kinds/index.ts';
import type { SearchIndex } from '../../kinds/search/define/definition.ts';
import type { CommandRecord } from '../../kv/changes/change_record.ts';
import { isCollectionScan, operationOf } from '../../kv/operations/operation.ts';
import { scanCollection } from '../../kv/reads/stepped_reads.ts';
import { storeKey } from '../../kv/records/key_space.ts';
import type { KeyValueStore, StoreView } from '../../kv/records/key_value_store.ts';
import type { MachineState } from '../../kv/records/live_keys.ts';
import { Reading } from '../../kv/records/reading.ts';
import { decodeStored } from '../../kv/records/stored_value.ts';
import { FUNCTIONS_KEY, SYSTEM_BUCKET } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import { SLICE_COST } from '../../kv/slices.ts';
import type { Work } from '../../kv/work.ts';
import { answer } from '../../protocol/answer.ts';
import { DEFAULT_LIMITS } from '../../protocol/command.ts';
import { makeCommand } from '../../protocol/command_table.ts';
import type { DefinitionExchange, ReadReply, Words } from '../../protocol/kind_exchange.ts';
import { writeReply } from '../../protocol/reply_writer.ts';
import { definitionExchanges } from '../../tools/exchange/read_kinds.ts';
import { toBuffer } from '../../tools/exchange/record.ts';

export interface Definition {
  /** Null for a library. */
  readonly bucket: string | null;
  readonly name: string;
  /** By their text. The first creates it. */
  readonly commands: Map<string, readonly Uint8Array[]>;
}

export interface IndexDefinition extends Definition {
  readonly bucket: string;
  readonly exchange: DefinitionExchange;
}

/** By their ids. */
export type Definitions<Of extends Definition = Definition> = ReadonlyMap<string, Of>;

export interface IndexQuery {
  /** Only the indexes that cover keys with one of these. */
  readonly prefixes: readonly Uint8Array[];
  readonly onWarning: (message: string) => void;
}

export const ALL_INDEXES: IndexQuery = { prefixes: [new Uint8Array(0)], onWarning: () => {} };
const DEFINING: ReadonlySet<string> = new Set(['search-define', 'vindex-create', 'vindex-drop']);
const FUNCTIONS = storeKey(SYSTEM_BUCKET, utf8(FUNCTIONS_KEY));

export function idOf({ bucket, name }: Pick<Definition, 'bucket' | 'name'>): string {
  return `${bucket ?? ''} ${name}`;
}

/** Every shard has all indexes, so only the first tells of them. */
export function indexesOf({ shard, catalogue }: MachineState): readonly SearchIndex[] {
  return shard === null || hasSlot(shard, 0) ? (catalogue.searches ?? []) : [];
}

export function mayDefine({ command, keys, dropped }: CommandRecord): boolean {
  return (
    DEFINING.has(command.type) ||
    dropped.length > 0 ||
    (keys.length === 1 && equalBytes(keys[0].key, FUNCTIONS))
  );
}

/** The indexes that the command may have changed, before and after it. @param state That after it. */
export function* changedIndexes(
  record: CommandRecord,
  state: MachineState,
  query: IndexQuery,
): Work<Record<'before' | 'after', Definitions<IndexDefinition>>> {
  const { command, dropped, catalogueBefore } = record;
  const earlier = { ...state, catalogue: catalogueBefore };
  const old = indexesOf(earlier);
  const now = indexesOf(state).filter(({ bucket }) => !dropped.includes(null) && !dropped.includes(bucket));
  // Synonyms are not in the catalogue.
  const isNamed = ({ bucket, name, aliases }: SearchIndex): boolean =>
    command.type === 'search-define' &&
    command.bucket === bucket &&
    [name, ...aliases].includes(command.index);
  const changed = (some: readonly SearchIndex[], others: ReadonlySet<SearchIndex>): SearchIndex[] =>
    some.filter((index) => !others.has(index) || isNamed(index));
  return {
    before: yield* readIndexes(record.before, earlier, changed(old, new Set(now)), query),
    after: yield* readIndexes(record.after, state, changed(now, new Set(old)), query),
  };
}

export function* readIndexes(
  store: KeyValueStore,
  state: MachineState,
  searches: readonly SearchIndex[],
  { prefixes, onWarning }: IndexQuery,
): Work<Definitions<IndexDefinition>> {
  const found = new Map<string, IndexDefinition>();
  if (searches.length === 0) return found;
  const reading = new Reading(store, { ...state, catalogue: { ...state.catalogue, searches } }, null);
  try {
    for (const bucket of new Set(searches.map((index) => index.bucket)))
      for (const exchange of definitionExchanges())
        for (const prefix of prefixes) {
          const exporting = exchange.exportAll(bucket, prefix);
          for (let next = exporting.next([]); next.done !== true;) {
            const step = next.value;
            const replies: ReadReply[] = [];
            if ('warning' in step) onWarning(`bucket ${bucket}: ${step.warning}`);
            else if ('records' in step)
              for (const { words, fields } of step.records) {
                const named = { bucket, name: String(fields[exchange.marker]), exchange };
                addCommand(found.getOrInsert(idOf(named), { ...named, commands: new Map() }), words);
              }
            else
              for (const words of 'ask' in step ? step.ask : step.send)
                replies.push(yield* ask(reading, bucket, words));
            next = exporting.next(replies);
          }
        }
  } finally {
    reading.release();
  }
  return found;
}

/** The revision of the libraries, which only the first group has. 0 if none was ever loaded. */
export function librariesRevision(store: StoreView): number {
  const record = store.peek(FUNCTIONS);
  return record === null ? 0 : decodeStored(record).revision;
}

/** `server/features/scripts/functions.ts` stores them. */
export function readLibraries(store: StoreView): Definitions {
  const record = store.get(FUNCTIONS);
  const stored: readonly { name: string; code: string }[] =
    record === null ? [] : JSON.parse(fromUtf8(decodeStored(record).value));
  const found = new Map<string, Definition>();
  for (const { name, code } of stored) {
    const library = { bucket: null, name, commands: new Map() };
    addCommand(library, ['FUNCTION', 'LOAD', 'REPLACE', bytesOfText(code)]);
    found.set(idOf(library), library);
  }
  return found;
}

/** Those that differ, in the order of their ids. One that is gone has no commands. */
export function differences(before: Definitions, after: Definitions): Definition[] {
  const textOf = (one: Definition | undefined): string => [...(one?.commands.keys() ?? [])].join();
  const gone = [...before].map(([id, one]) => [id, { ...one, commands: new Map() }] as const);
  return [...new Map([...gone, ...after])]
    .filter(([id, one]) => textOf(before.get(id)) !== textOf(one))
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([, one]) => one);
}

function addCommand({ commands }: Definition, words: Words): void {
  const bytes = words.map((word) => new Uint8Array(toBuffer(word)));
  commands.set(JSON.stringify(bytes.map((word) => byteTextOf(word))), bytes);
}

/** Answers a read of definitions as a node with this one shard would. Every shard has them all. */
function* ask(reading: Reading, bucket: string, words: Words): Work<ReadReply> {
  const [verb, ...args] = words.map(toBuffer);
  const command = makeCommand(verb, args, { ...DEFAULT_LIMITS, commands: DATA_COMMANDS, bucket, used: [] });
  const cannot = (): Error => new EnvelopeError('EXPORT', `the replay cannot answer ${verb}`);
  if (command.verb !== 'ask' || !isCollectionScan(command.request)) throw cannot();
  const { request, form } = command;
  const { combine, finish } = operationOf(request);
  const scanning = scanCollection(reading, request);
  let scanned: IteratorResult<void, Result>;
  do {
    reading.allowance = 1000 * SLICE_COST;
    scanned = scanning.next();
    yield SLICE_COST - reading.allowance / 1000;
  } while (scanned.done !== true);
  const own = scanned.value;
  const result =
    own.type === 'error' ? own : combine ? yield* combine(request, [own], reading) : finish(request, own);
  if ('again' in result) throw cannot();
  const reader = new ReplyReader();
  reader.push(writeReply(answer('resp', form, result, () => 0n)).slice());
  return reader.next() ?? { type: 'error', text: 'ERR no reply' };
}
