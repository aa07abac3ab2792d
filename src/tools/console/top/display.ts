/** Owns the terminal: takes it over, draws only the cells that changed, reports input, and restores it on any exit. */
import { constants } from 'node:os';
import { PassThrough } from 'node:stream';
import kit from 'terminal-kit';
import { fitCells, type Line, type Size, type Style, widthOf } from './layout.ts';

export interface DisplayEvents {
  /** A character, or terminal-kit's name for a key, such as `PAGE_UP`. */
  onKey(key: string): void;
  onPaste(text: string): void;
  onClick(x: number, y: number): void;
  redraw(): void;
}

/** Styles keep the terminal's background. They avoid yellow, white and blue, which are unreadable on some backgrounds. */
const STYLES: Readonly<Record<Style, kit.ScreenBuffer.Attributes>> = {
  plain: {},
  heading: { bold: true },
  selected: { inverse: true },
  accent: { color: 6 },
  good: { color: 2 },
  bad: { color: 1, bold: true },
};
/** Alternate screen, hidden cursor, no line wrap, bracketed paste. */
const ENTER = '\x1b[?1049h\x1b[?25l\x1b[?7l\x1b[?2004h';
const LEAVE = '\x1b[0m\x1b[?1006l\x1b[?2004l\x1b[?7h\x1b[?25h\x1b[?1049l';
const PASTE_START = '\x1b[200~';
const PASTE_END = '\x1b[201~';

export class Display {
  /** terminal-kit loops forever on a partial UTF-8 character, so it gets only whole ones, through this stream. */
  readonly #keys = new PassThrough();
  readonly #terminal = kit.createTerminal({
    stdin: this.#keys,
    stdout: process.stdout,
    generic: 'xterm',
    appId: '',
    appName: '',
  });
  #buffer: kit.ScreenBuffer | null = null;
  /** The text of a paste that has not ended yet. */
  #paste: string | null = null;

  get size(): Size {
    return { width: process.stdout.columns || 80, height: process.stdout.rows || 24 };
  }

  open(events: DisplayEvents): void {
    const terminal = this.#terminal;
    // Node runs this before it prints an uncaught error. terminal-kit's own handler releases the mouse.
    process.once('exit', () => process.stdout.write(LEAVE));
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const) {
      process.on(signal, () => process.exit(128 + constants.signals[signal]));
    }
    const onHangUp = (): void => process.exit(1);
    process.stdin.setRawMode(true).setEncoding('utf8').on('end', onHangUp).on('error', onHangUp);
    process.stdin.on('data', (text: string) => this.#onInput(text, events));
    process.stdout.on('error', onHangUp).write(ENTER);
    terminal.grabInput({ mouse: 'button' });

    const repaint = (): void => {
      this.#buffer = null;
      events.redraw();
    };
    terminal.on('resize', repaint);
    terminal.on('key', (key: string) =>
      key === 'CTRL_L' ? repaint() : events.onKey(key.replace(/^KP_/, '')),
    );
    terminal.on('mouse', (name: string, at: { x: number; y: number }) => {
      if (name === 'MOUSE_LEFT_BUTTON_PRESSED') events.onClick(at.x - 1, at.y - 1);
      else if (name === 'MOUSE_WHEEL_UP') events.onKey('UP');
      else if (name === 'MOUSE_WHEEL_DOWN') events.onKey('DOWN');
    });
  }

  draw(lines: readonly Line[]): void {
    const { size } = this;
    // A serial line reports no size, and terminal-kit has no default.
    this.#buffer ??= new kit.ScreenBuffer({ dst: Object.assign(this.#terminal, size), ...size });
    this.#buffer.fill({ attr: {}, char: ' ' });
    for (const [y, line] of lines.slice(0, size.height).entries()) {
      let x = 0;
      for (const { text, style } of line) {
        const cells = Math.min(widthOf(text), size.width - x);
        const attr = { ...STYLES[style], ...(process.env.NO_COLOR && { color: 'default' }) };
        // Without further arguments `put` interprets neither formats nor markup.
        this.#buffer.put({ x, y, attr, wrap: false, dx: 1, dy: 0 }, fitCells(text, cells));
        x += cells;
      }
    }
    this.#buffer.draw({ delta: true });
  }

  /** Keeps pasted text apart from keys, so that a paste cannot run commands. */
  #onInput(text: string, events: DisplayEvents): void {
    let rest = text;
    while (rest !== '') {
      const mark = this.#paste === null ? PASTE_START : PASTE_END;
      const [before, ...after] = ((this.#paste ?? '') + rest).split(mark);
      rest = after.join(mark);
      if (this.#paste === null) {
        this.#keys.write(before);
        if (after.length > 0) this.#paste = '';
      } else if (after.length > 0) {
        this.#paste = null;
        events.onPaste(before.replace(/\r\n?/g, '\n'));
      } else this.#paste = before;
    }
  }
}
