/** Owns the terminal: takes it over, draws only the rows that changed, reports input, and restores it on any exit. */
import { constants } from 'node:os';
import { InputDecoder, type InputEvents } from './input_decoder.ts';
import { fitCells, type Line, type Size, type Style, widthOf } from './layout.ts';

export interface DisplayEvents extends InputEvents {
  redraw(): void;
}

/** Styles keep the terminal's background. They avoid yellow, white and blue, which are unreadable on some backgrounds. */
const STYLES: Readonly<Record<Style, { readonly font?: number; readonly color?: number }>> = {
  plain: {},
  heading: { font: 1 },
  selected: { font: 7 },
  accent: { color: 36 },
  good: { color: 32 },
  bad: { font: 1, color: 31 },
};
/** Alternate screen, hidden cursor, no line wrap, bracketed paste, mouse buttons, and their reports in decimal. */
const ENTER = '\x1b[?1049h\x1b[?25l\x1b[?7l\x1b[?2004h\x1b[?1000h\x1b[?1006h';
const LEAVE = '\x1b[0m\x1b[?1006l\x1b[?1000l\x1b[?2004l\x1b[?7h\x1b[?25h\x1b[?1049l';
const ERASE_REST = '\x1b[0m\x1b[K';
/** An escape character that nothing follows for this long is the key Escape. */
const ESCAPE_MS = 30;

export class Display {
  /** The rows on the screen, so that only changed rows are redrawn. */
  #rows: readonly string[] = [];

  /** A serial line reports no size. */
  get size(): Size {
    return { width: process.stdout.columns || 80, height: process.stdout.rows || 24 };
  }

  open(events: DisplayEvents): void {
    // Node runs this before it prints an uncaught error.
    process.once('exit', () => process.stdout.write(LEAVE));
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const) {
      process.on(signal, () => process.exit(128 + constants.signals[signal]));
    }
    const repaint = (): void => {
      this.#rows = [];
      events.redraw();
    };
    const decoder = new InputDecoder({
      onKey: (key) => (key === 'CTRL_L' ? repaint() : events.onKey(key)),
      onPaste: (text) => events.onPaste(text),
      onClick: (x, y) => events.onClick(x, y),
    });
    const silence = setTimeout(() => decoder.onSilence(), ESCAPE_MS);
    const onHangUp = (): void => process.exit(1);
    process.stdin.setRawMode(true).setEncoding('utf8').on('end', onHangUp).on('error', onHangUp);
    process.stdin.on('data', (text: string) => {
      decoder.write(text);
      silence.refresh();
    });
    process.stdout.on('error', onHangUp).on('resize', repaint).write(ENTER);
  }

  draw(lines: readonly Line[]): void {
    const { width, height } = this.size;
    const rows = Array.from({ length: height }, (_none, y) => encodeRow(lines[y] ?? [], y, width));
    const changes = rows.filter((row, y) => row !== this.#rows[y]).join('');
    this.#rows = rows;
    if (changes !== '') process.stdout.write(changes);
  }
}

/** Each span names its column, so a terminal that disagrees about a character's width shifts only that span. */
function encodeRow(line: Line, y: number, width: number): string {
  const moveTo = (x: number): string => `\x1b[${y + 1};${x + 1}H`;
  let [row, x] = ['', 0];
  for (const { text, style } of line) {
    const cells = Math.min(widthOf(text), width - x);
    if (cells === 0) continue;
    const { font, color } = STYLES[style];
    const codes = [0, font, process.env.NO_COLOR ? undefined : color].filter((code) => code !== undefined);
    row += `${moveTo(x)}${codes.map((code) => `\x1b[${code}m`).join('')}${fitCells(text, cells)}`;
    x += cells;
  }
  // In a full row the cursor stays on the last cell, which erasing would take too.
  return x < width ? row + moveTo(x) + ERASE_REST : row;
}
