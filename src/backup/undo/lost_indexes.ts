/** The definitions of the search and vector indexes that were dropped, and which of their records have been made again since. */

import { EnvelopeError } from '../../base/errors.ts';
import { ReplyReader } from '../../client/reply_reader.ts';
import { byteTextOf } from '../../codec/byte_text.ts';
import { DATA_COMMANDS } from '../../kinds/index.ts';
import type { SearchIndex } from '../../kinds/search/define/definition.ts';
import { isCollectionScan, operationOf } from '../../kv/operations/operation.ts';
import { scanCollection } from '../../kv/reads/stepped_reads.ts';
import type { Reading } from '../../kv/records/reading.ts';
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
import type { Scope } from './scope.ts';

interface Definition {
  readonly bucket: string;
  readonly name: string;
  readonly exchange: DefinitionExchange;
  /** By their text. The first creates the index. */
  readonly commands: Map<string, readonly Uint8Array[]>;
}

export interface LostIndex extends Definition {
  /** See `Candidates`. */
  readonly candidate: number;
  /** The texts of the commands whose effect it has had again at some time. */
  readonly remade: Set<string>;
  /** `dropped`: for a second time. */
  state: 'lost' | 'present' | 'dropped';
}

export class LostIndexes {
  readonly #scope: Scope;
  readonly #onWarning: (message: string) => void;
  readonly #all = new Map<string, LostIndex>();

  constructor(scope: Scope, onWarning: (message: string) => void) {
    this.#scope = scope;
    this.#onWarning = onWarning;
  }

  get all(): readonly LostIndex[] {
    return [...this.#all.values()];
  }

  /** An entry may have dropped indexes. @param after Null stands for a state without any. */
  *addDropped(
    before: Reading,
    after: Reading | null,
    candidateOf: (index: Definition) => number,
  ): Work<void> {
    const remaining = new Set(indexesOf(after).map(idOf));
    const gone = indexesOf(before).filter(
      (index) => !remaining.has(idOf(index)) && !this.#all.has(idOf(index)),
    );
    const ids = new Set(gone.map(idOf));
    for (const [id, definition] of yield* this.#export(before, gone, this.#onWarning))
      if (ids.has(id))
        this.#all.set(id, {
          ...definition,
          candidate: candidateOf(definition),
          remade: new Set(),
          state: 'lost',
        });
  }

  /** An entry may have defined indexes. */
  *noteRemade(now: Reading): Work<void> {
    const present = new Set(indexesOf(now).map(idOf));
    for (const [id, index] of this.#all)
      if (index.state !== 'dropped' && present.has(id)) index.state = 'present';
      else if (index.state === 'present') index.state = 'dropped';
    const lacking = this.all.filter(
      ({ state, remade, commands }) => state === 'present' && remade.size < commands.size,
    );
    for (const [id, { commands }] of yield* this.#export(now, lacking, () => {})) {
      const index = this.#all.get(id);
      for (const text of commands.keys()) if (index?.commands.has(text)) index.remade.add(text);
    }
  }

  /** The definitions in the buckets of these indexes, as far as they concern the scope. */
  *#export(
    reading: Reading,
    indexes: readonly { readonly bucket: string }[],
    warn: (message: string) => void,
  ): Work<Map<string, Definition>> {
    const found = new Map<string, Definition>();
    const buckets = new Set(
      indexes.map(({ bucket }) => bucket).filter((name) => this.#scope.hasBucket(name)),
    );
    for (const bucket of buckets)
      for (const exchange of definitionExchanges())
        for (const prefix of this.#scope.prefixes) {
          const exporting = exchange.exportAll(bucket, prefix);
          for (let next = exporting.next([]); next.done !== true;) {
            const step = next.value;
            const replies: ReadReply[] = [];
            if ('warning' in step) warn(`bucket ${bucket}: ${step.warning}`);
            else if ('records' in step)
              for (const { words, fields } of step.records)
                addCommand(found, { bucket, name: String(fields[exchange.marker]), exchange }, words);
            else
              for (const words of 'ask' in step ? step.ask : step.send)
                replies.push(yield* ask(reading, bucket, words));
            next = exporting.next(replies);
          }
        }
    return found;
  }
}

function addCommand(found: Map<string, Definition>, named: Omit<Definition, 'commands'>, words: Words): void {
  const definition = found.get(idOf(named)) ?? { ...named, commands: new Map() };
  const bytes = words.map((word) => new Uint8Array(toBuffer(word)));
  definition.commands.set(JSON.stringify(bytes.map((word) => byteTextOf(word))), bytes);
  found.set(idOf(named), definition);
}

function indexesOf(reading: Reading | null): readonly SearchIndex[] {
  return reading?.keys.state.catalogue.searches ?? [];
}

function idOf({ bucket, name }: { readonly bucket: string; readonly name: string }): string {
  return `${bucket} ${name}`;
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
