/** A one-line editor that is drawn as spans, so that a value's control characters are escaped. */
import { type Line, span, widthOf } from './layout.ts';

export class InputField {
  #characters: string[];
  #cursor: number;

  constructor(initial: string) {
    this.#characters = [...initial];
    this.#cursor = this.#characters.length;
  }

  get text(): string {
    return this.#characters.join('');
  }

  insert(text: string): void {
    const before = [...this.#characters.slice(0, this.#cursor), ...text];
    this.#characters = before.concat(this.#characters.slice(this.#cursor));
    this.#cursor = before.length;
  }

  onKey(key: string): void {
    const characters = this.#characters;
    if ([...key].length === 1) this.insert(key);
    else if (key === 'CTRL_N') this.insert('\n');
    else if (key === 'LEFT' && this.#cursor > 0) this.#cursor--;
    else if (key === 'RIGHT' && this.#cursor < characters.length) this.#cursor++;
    else if (key === 'HOME' || key === 'CTRL_A') this.#cursor = 0;
    else if (key === 'END' || key === 'CTRL_E') this.#cursor = characters.length;
    else if (key === 'BACKSPACE' && this.#cursor > 0) characters.splice(--this.#cursor, 1);
    else if (key === 'DELETE') characters.splice(this.#cursor, 1);
    else if (key === 'CTRL_U') {
      this.#characters = [];
      this.#cursor = 0;
    }
  }

  /** Scrolls sideways to keep the cursor in view. */
  render(width: number): Line {
    const part = (from: number, to: number): string => this.#characters.slice(from, to).join('');
    const cursor = this.#cursor;
    let start = cursor;
    for (let used = 0; start > 0 && used < width * 0.75;) used += widthOf(this.#characters[--start]);
    return [
      span(start > 0 ? '… ' : '> ', 'accent'),
      span(part(start, cursor)),
      span(this.#characters[cursor] ?? ' ', 'selected'),
      span(part(cursor + 1, cursor + width)),
    ];
  }
}
