/** What this node's clients have done with search since it started. An index counts by its id, so a new one of the same name starts at 0. */

import type { Clock } from '../../../io/clock.ts';
import { findIndex, ftIndexes, type SearchIndex } from '../../../kinds/search/define/definition.ts';
import type { Catalogue } from '../../../kv/records/live_keys.ts';
import type { NamedIndex, SearchUse, UseFigures } from '../../../protocol/search_use.ts';
import { CURSORS_MAX, type CursorTable } from '../cursors/cursor_table.ts';

/** For a cursor that has begun at another node. */
const IDLE_MS = 300_000;
const INDEXES_MAX = 2048;
export const QUERIES = ['ft.search', 'ft.aggregate', 'ft.hybrid', 'ft.cursor|read'];
const CAUSES = Object.entries({
  syntax: /^SEARCH_SYNTAX /,
  arguments: /^SEARCH_(ARG_\w+|PARSE_ARGS) /,
  timeout: /Timeout limit/,
  oom: /^(OOM|OVERLOADED) /,
});

interface IndexUse {
  uses: number;
  readonly dialects: Set<number>;
}

interface IssuedCursor {
  readonly index: string;
  readonly idleMs: number;
  readonly atMs: number;
}

export class UseCounts implements SearchUse {
  /** Those that were answered, and the further pages of cursors. */
  queries = 0;
  pages = 0;
  readonly dialects = new Set<number>();
  /** By cause. */
  readonly errors = new Map(CAUSES.map(([cause]) => [cause, 0]));
  readonly #clock: Clock;
  readonly #table: Pick<CursorTable, 'isUnused'>;
  readonly #catalogue: () => Catalogue | null;
  readonly #indexes = new Map<string, IndexUse>();
  /** Oldest first. */
  readonly #cursors = new Map<bigint, IssuedCursor>();

  constructor(clock: Clock, table: Pick<CursorTable, 'isUnused'>, catalogue: () => Catalogue | null) {
    this.#clock = clock;
    this.#table = table;
    this.#catalogue = catalogue;
  }

  onRead(index: NamedIndex, dialect: number | null): void {
    const use = this.#useOf(this.#idOf(index));
    use.uses++;
    if (dialect === null) return;
    this.queries++;
    use.dialects.add(dialect);
    this.dialects.add(dialect);
  }

  onPage(): void {
    this.pages++;
  }

  onCursor(index: NamedIndex, cursor: bigint, after: number | bigint): void {
    const cursors = this.#cursors;
    const idleMs = typeof after === 'number' ? after : (cursors.get(after)?.idleMs ?? IDLE_MS);
    if (typeof after === 'bigint') cursors.delete(after);
    cursors.set(cursor, { index: this.#idOf(index), idleMs, atMs: this.#clock.monotonicMs() });
    if (cursors.size > CURSORS_MAX) cursors.delete(cursors.keys().next().value ?? 0n);
  }

  /** @param start The beginning of the reply. */
  onError(command: string, start: string): void {
    const [cause] = (QUERIES.includes(command) && CAUSES.find(([, text]) => text.test(start))) || [];
    if (cause !== undefined) this.errors.set(cause, (this.errors.get(cause) ?? 0) + 1);
  }

  figuresOf(index: NamedIndex): UseFigures {
    const [id, open] = [this.#idOf(index), this.openCursors()];
    const cursors = open.filter((cursor) => cursor.index === id).length;
    return { ...this.#useOf(id), cursors, allCursors: open.length, cursorsMax: CURSORS_MAX };
  }

  /** Those that this node has issued, and that no node has seen continued or deleted. One that is idle past its MAXIDLE holds no rows, and does not count. */
  openCursors(): IssuedCursor[] {
    if (this.#cursors.size === 0) return [];
    const [nowMs, ids] = [this.#clock.monotonicMs(), this.#ids()];
    for (const [number, { index, idleMs, atMs }] of this.#cursors)
      if (nowMs - atMs > idleMs || ids?.has(index) === false || !this.#table.isUnused(number))
        this.#cursors.delete(number);
    return [...this.#cursors.values()];
  }

  #idOf(named: NamedIndex): string {
    const catalogue = this.#catalogue();
    return idOf((catalogue && findIndex(catalogue, named.bucket, named.name)) ?? { ...named, id: 0 });
  }

  /** Null if the node does not know which indexes exist. */
  #ids(): Set<string> | null {
    const catalogue = this.#catalogue();
    return catalogue && new Set(ftIndexes(catalogue).map(idOf));
  }

  #useOf(id: string): IndexUse {
    const indexes = this.#indexes;
    let use = indexes.get(id);
    if (use !== undefined) return use;
    const ids = this.#ids();
    for (const other of indexes.keys())
      if (ids?.has(other) === false || indexes.size >= INDEXES_MAX) indexes.delete(other);
    use = { uses: 0, dialects: new Set() };
    indexes.set(id, use);
    return use;
  }
}

function idOf({ id, bucket, name }: Pick<SearchIndex, 'id' | 'bucket' | 'name'>): string {
  return `${id} ${bucket.length} ${bucket}${name}`;
}
