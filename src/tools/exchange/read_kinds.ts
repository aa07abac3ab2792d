/** Runs the exporters of definitions, and the other steps of the kinds that a tool runs itself. */

import { assert } from '../../base/assert.ts';
import { toError } from '../../base/errors.ts';
import { KINDS } from '../../kinds/index.ts';
import type {
  DefinitionExchange,
  Exporting,
  ExportRecord,
  KindExchange,
} from '../../protocol/kind_exchange.ts';
import { ExportRun, type Link, type Warn } from './export_run.ts';

export function exchanges(): KindExchange[] {
  return KINDS.flatMap(({ exchange }) => exchange ?? []);
}

export function definitionExchanges(): DefinitionExchange[] {
  return KINDS.flatMap(({ definitionExchange }) => definitionExchange ?? []);
}

export function isWrongTypeError(error: unknown): boolean {
  return toError(error).message.startsWith('WRONGTYPE ');
}

export async function* readDefinitions(
  link: Link,
  bucket: string,
  prefix: Buffer,
  warn: Warn,
): AsyncGenerator<{ readonly exchange: DefinitionExchange; readonly records: readonly ExportRecord[] }> {
  for (const exchange of definitionExchanges())
    for await (const records of new ExportRun(exchange.exportAll(bucket, prefix), warn).pages(link))
      yield { exchange, records };
}

/** Runs an exporter that makes no records. */
export async function outcomeOf<T>(exporting: Exporting<T>, link: Link, warn: Warn): Promise<T> {
  const { done, value } = await new ExportRun(exporting, warn).pages(link).next();
  assert(done === true, 'the exporter makes no records');
  return value;
}
