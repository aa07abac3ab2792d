/** How a node's clients use the search indexes, for FT.INFO and INFO. The `FT.*` commands report to it as they make their replies. */

/** @remarks `name` may be an alias. */
export interface NamedIndex {
  readonly bucket: string;
  readonly name: string;
}

export interface UseFigures {
  readonly uses: number;
  readonly dialects: ReadonlySet<number>;
  /** The open cursors of this index, and of all. */
  readonly cursors: number;
  readonly allCursors: number;
  readonly cursorsMax: number;
}

export interface SearchUse {
  /** @param dialect Null if the command is no query. */
  onRead(index: NamedIndex, dialect: number | null): void;
  onPage(): void;
  /** @param after Its MAXIDLE in milliseconds, or the cursor that it continues. */
  onCursor(index: NamedIndex, cursor: bigint, after: number | bigint): void;
  figuresOf(index: NamedIndex): UseFigures;
}
