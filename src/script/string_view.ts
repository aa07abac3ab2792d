/**
 * A long Lua string that stays in the interpreter's memory. A function that reads a small part of it pays only for that part.
 * A view is valid until the function returns.
 */
import { type Budget, BYTES_PER_STEP } from './budget.ts';

export class StringView {
  readonly #bytes: Buffer;
  readonly #budget: Budget;

  constructor(bytes: Uint8Array, budget: Budget) {
    this.#bytes = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#budget = budget;
  }

  get length(): number {
    return this.#bytes.length;
  }

  slice(start: number, end: number): string {
    this.#budget.allocate(end - start);
    return this.#bytes.toString('latin1', start, end);
  }

  indexOf(character: string, start: number): number {
    const at = this.#bytes.indexOf(character.charCodeAt(0), start);
    this.#budget.spend(Math.max(0, (at < 0 ? this.length : at) - start) / BYTES_PER_STEP);
    return at;
  }
}
