/** The selected row of a list, and the window that scrolls with it. */
import { highlight, type Line, type Size, type Span, table } from './layout.ts';

export class Selection {
  index = 0;
  #top = 0;
  #height = 1;

  move(key: string, length: number): void {
    this.index = Math.max(0, Math.min(length - 1, this.index + stepOf(key, this.#height)));
  }

  /** The selected row's place in the last window. */
  get offset(): number {
    return this.index - this.#top;
  }

  window<Row>(rows: readonly Row[], height: number): Row[] {
    this.#height = height;
    this.index = Math.max(0, Math.min(rows.length - 1, this.index));
    this.#top = Math.max(0, this.index - height + 1, Math.min(this.#top, this.index, rows.length - height));
    return rows.slice(this.#top, this.#top + height);
  }

  /** Draws the window as a table whose heading counts towards the height. */
  table(
    titles: readonly string[],
    rows: readonly (readonly (string | Span)[])[],
    { width, height }: Size,
  ): Line[] {
    const lines = table(titles, this.window(rows, height - 1), width);
    return lines.map((line, at) => (at === this.offset + 1 ? highlight(line, width) : line));
  }
}

/** How many rows a key moves down. */
export function stepOf(key: string, page: number): number {
  const all = Number.MAX_SAFE_INTEGER;
  const steps: Record<string, number> = {
    UP: -1,
    k: -1,
    DOWN: 1,
    j: 1,
    PAGE_UP: -page,
    PAGE_DOWN: page,
    HOME: -all,
    END: all,
  };
  return steps[key] ?? 0;
}
