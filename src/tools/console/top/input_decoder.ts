/**
 * Turns what a terminal sends into keys, clicks and pastes. It reads the sequences of xterm, rxvt and the Linux console, in
 * any pieces, and drops those that `top` has no use for. Pasted text stays apart from keys, so that a paste cannot run commands.
 */

export interface InputEvents {
  /** A character, or a name such as `PAGE_UP` or `CTRL_C`. */
  onKey(key: string): void;
  onPaste(text: string): void;
  /** Counts from 0. */
  onClick(x: number, y: number): void;
}

const ESCAPE = '\x1b';
const PASTE_START = '[200~';
const PASTE_END = `${ESCAPE}[201~`;

const CONTROLS: Readonly<Record<string, string>> = {
  '\b': 'BACKSPACE',
  '\t': 'TAB',
  '\n': 'ENTER',
  '\r': 'ENTER',
  '\x7f': 'BACKSPACE',
};

/** Each key's sequences, after the escape character. */
const SEQUENCES = {
  UP: ['[A', 'OA'],
  DOWN: ['[B', 'OB'],
  RIGHT: ['[C', 'OC'],
  LEFT: ['[D', 'OD'],
  HOME: ['[H', 'OH', '[1~', '[7~'],
  END: ['[F', 'OF', '[4~', '[8~'],
  DELETE: ['[3~'],
  PAGE_UP: ['[5~'],
  PAGE_DOWN: ['[6~'],
  SHIFT_TAB: ['[Z'],
  ENTER: ['OM'],
};
const KEYS = new Map(Object.entries(SEQUENCES).flatMap(([key, all]) => all.map((one) => [one, key])));

/** In this order: an old mouse report, a function key of Linux, a control sequence, a keypad's key, and Alt with a key. */
const WHOLE = /^(?:\[M[^\p{Cc}]{3}|\[\[[A-E]|\[(?![M[])[0-?]*[$@-~]|O[0-?]*[@-~]|[^[O])/u;
const BEGUN = /^(?:\[M[^\p{Cc}]{0,2}|\[\[|[[O][0-?]{0,32})?$/u;
const MOUSE_PRESS = /^\[<(\d+);(\d+);(\d+)M$/;
const OLD_MOUSE_OFFSET = 32;
const Button = { Left: 0, WheelUp: 64, WheelDown: 65 } as const;

export class InputDecoder {
  readonly #events: InputEvents;
  /** The start of a sequence, or of the mark that ends a paste. */
  #pending = '';
  /** The text of a paste that has not ended yet. */
  #paste: string | null = null;

  constructor(events: InputEvents) {
    this.#events = events;
  }

  /** Call `onSilence` if no more text follows soon. */
  write(text: string): void {
    // Escape was a key of its own if no sequence continues it.
    if (!/^[[O]/.test(text)) this.onSilence();
    let rest = this.#pending + text;
    while (rest !== '') {
      const length = this.#paste === null ? this.#readKey(rest) : this.#readPaste(rest);
      if (length === 0) break;
      rest = rest.slice(length);
    }
    this.#pending = rest;
  }

  /** Only time tells the key Escape from the start of a sequence. */
  onSilence(): void {
    if (this.#paste !== null || this.#pending !== ESCAPE) return;
    this.#pending = '';
    this.#events.onKey('ESCAPE');
  }

  /** Returns the length that it has read, or 0 if it needs more. */
  #readKey(text: string): number {
    const [first, second] = text;
    if (first !== ESCAPE) {
      const control = first < ' ' ? `CTRL_${String.fromCharCode(first.charCodeAt(0) + 64)}` : first;
      this.#events.onKey(CONTROLS[first] ?? control);
      return first.length;
    }
    if (second === ESCAPE) {
      this.#events.onKey('ESCAPE');
      return 1;
    }
    const after = text.slice(1);
    const sequence = WHOLE.exec(after)?.[0];
    if (sequence === undefined) return BEGUN.test(after) ? 0 : 1 + (/^.[0-?]*/.exec(after)?.[0].length ?? 0);
    this.#onSequence(sequence);
    return 1 + sequence.length;
  }

  #onSequence(sequence: string): void {
    const key = KEYS.get(sequence);
    if (key !== undefined) this.#events.onKey(key);
    else if (sequence === PASTE_START) this.#paste = '';
    else if (sequence.startsWith('[M'))
      this.#onMouse(Array.from(sequence.slice(2), (one) => one.charCodeAt(0) - OLD_MOUSE_OFFSET));
    else this.#onMouse(MOUSE_PRESS.exec(sequence)?.slice(1).map(Number) ?? []);
  }

  #onMouse([button, column, row]: readonly number[]): void {
    if (button === Button.Left) this.#events.onClick(column - 1, row - 1);
    else if (button === Button.WheelUp) this.#events.onKey('UP');
    else if (button === Button.WheelDown) this.#events.onKey('DOWN');
  }

  #readPaste(text: string): number {
    const end = text.indexOf(PASTE_END);
    if (end === -1) {
      const length = Math.max(0, text.length - PASTE_END.length);
      this.#paste += text.slice(0, length);
      return length;
    }
    const pasted = this.#paste + text.slice(0, end);
    this.#paste = null;
    this.#events.onPaste(pasted.replace(/\r\n?/g, '\n'));
    return end + PASTE_END.length;
  }
}
