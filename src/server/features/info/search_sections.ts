/**
 * The sections `search_*` of INFO. As in Redis, they come with `INFO modules`, `INFO search` and `INFO everything`.
 * Queries and cursors are this node's. Indexes are the cluster's: INFO waits for the FT.INFO of each, or leaves their figures out.
 */

import { utf8 } from '../../../codec/bytes.ts';
import { type IndexInfo, infoOf } from '../../../kinds/search/answer/inspect.ts';
import { FIELD_TYPES, type FieldDefinition, ftIndexes } from '../../../kinds/search/define/definition.ts';
import { valueOfResult } from '../../../kinds/search/values.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { printable } from '../../../protocol/arguments.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { routeAside } from '../../cluster/pipeline.ts';
import type { Fetch, Sections, Services } from '../feature.ts';
import { localCatalogue } from '../search_use/local_catalogue.ts';
import { QUERIES, type UseCounts } from '../search_use/use_counts.ts';

const WAIT_MS = 2000;
const INFO_READ = { type: 'search', command: 'info', limit: 1, from: new Uint8Array(0) } as const;
/** Redis' names for the fields that it counts. */
const TRAITS = Object.entries<(field: FieldDefinition) => boolean>({
  Sortable: ({ flags }) => flags.includes('SORTABLE'),
  NoIndex: ({ flags }) => flags.includes('NOINDEX'),
  CaseSensitive: ({ flags }) => flags.includes('CASESENSITIVE'),
  Flat: ({ vector }) => vector?.algorithm === 'FLAT',
  HNSW: ({ vector }) => vector?.algorithm === 'HNSW',
  SVS_VAMANA: ({ vector }) => vector?.algorithm === 'SVS-VAMANA',
});

type Parts = Pick<Services, 'shards' | 'clock' | 'clients'> & { readonly searchUse: UseCounts };

export function asksForSearch(args: readonly Uint8Array[]): boolean {
  return args.some((word) => /^(modules|search|everything)$/i.test(printable(word)));
}

export class SearchSections {
  readonly #parts: Parts;
  /** What each index has answered, for a client's next INFO. The handler decodes it, since a defect there fails only that INFO. */
  readonly #fetched = new WeakMap<ClientState, readonly Result[]>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** What the client's INFO must wait for. */
  prepare(client: ClientState): Fetch | null {
    const { shards, clock } = this.#parts;
    const catalogue = localCatalogue(shards);
    this.#fetched.delete(client);
    if (catalogue === null) return null;
    const left = ftIndexes(catalogue);
    const answers: Result[] = [];
    if (left.length === 0) {
      this.#fetched.set(client, answers);
      return null;
    }
    return (done) => {
      let isOver = false;
      const end = (): void => {
        isOver = true;
        timer.cancel();
        done();
      };
      const timer = clock.after(WAIT_MS, end);
      const next = (): void => {
        if (isOver) return;
        const index = left.pop();
        if (index === undefined) {
          this.#fetched.set(client, answers);
          end();
          return;
        }
        routeAside(shards, { ...INFO_READ, bucket: index.bucket, words: [utf8(index.name)] }, (result) => {
          if (result.type === 'list') {
            answers.push(result);
            clock.later(next);
          } else if (!isOver) end();
        });
      };
      next();
    };
  }

  sectionsFor(client: ClientState): Sections {
    const { searchUse: use, clients } = this.#parts;
    const queries = clients.statistics.all.filter(({ name }) => QUERIES.includes(name));
    // At EXEC, the transaction may have changed the indexes.
    const answers = client.lastCommand === 'info' ? this.#fetched.get(client) : undefined;
    this.#fetched.delete(client);
    const totals = answers && new IndexTotals();
    for (const answer of answers ?? []) totals?.add(infoOf(valueOfResult(answer)));
    const cursors = use.openCursors().length;
    return {
      ...totals?.sections(),
      search_cursors: { search_global_idle_user: cursors, search_global_total_user: cursors },
      search_queries: {
        search_total_queries_processed: use.queries,
        search_total_query_commands: use.queries + use.pages,
        search_total_query_execution_time_ms: Math.floor(
          queries.reduce((sum, { durations }) => sum + durations.sumMs, 0),
        ),
      },
      search_coordinator_warnings_and_errors: Object.fromEntries(
        [...use.errors].map(([cause, count]) => [`search_coord_total_query_errors_${cause}`, count]),
      ),
      search_dialect_statistics: Object.fromEntries(
        [1, 2, 3, 4].map((dialect) => [`search_dialect_${dialect}`, Number(use.dialects.has(dialect))]),
      ),
    };
  }
}

class IndexTotals {
  #indexes = 0;
  #building = 0;
  #documents = 0;
  #vectorBytes = 0;
  #failures = 0;
  #failuresMax = 0;
  /** By the type of field. */
  readonly #fields = new Map(FIELD_TYPES.map((type) => [type, new Map<string, number>()]));

  add({ definition, documents, building, vectorBytes, failed, failures }: IndexInfo): void {
    this.#indexes++;
    this.#building += Math.sign(building);
    this.#documents += documents;
    this.#vectorBytes += vectorBytes;
    this.#failures += failed;
    this.#failuresMax = Math.max(this.#failuresMax, failed);
    for (const field of definition.fields) {
      const counts = this.#fields.get(field.type);
      const add = (name: string, count: number) => counts?.set(name, (counts.get(name) ?? 0) + count);
      add(field.type[0] + field.type.slice(1).toLowerCase(), 1);
      for (const [name, holds] of TRAITS) if (holds(field)) add(name, 1);
      const own = failures.filter((one) => one.field === field.name);
      add(
        'IndexErrors',
        own.reduce((sum, { count }) => sum + count, 0),
      );
    }
  }

  sections(): Sections {
    const used = [...this.#fields].filter(([, counts]) => counts.size > 0);
    return {
      search_indexes: {
        search_number_of_indexes: this.#indexes,
        search_number_of_active_indexes_indexing: this.#building,
        search_total_num_docs_in_indexes: this.#documents,
      },
      search_fields_statistics: Object.fromEntries(
        used.map(([type, counts]) => [
          `search_fields_${type.toLowerCase()}`,
          [...counts].map((pair) => pair.join('=')).join(','),
        ]),
      ),
      search_memory: { search_used_memory_vector_index: this.#vectorBytes },
      search_warnings_and_errors: {
        search_errors_indexing_failures: this.#failures,
        search_errors_for_index_with_max_failures: this.#failuresMax,
      },
    };
  }
}
