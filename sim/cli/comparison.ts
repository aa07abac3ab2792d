/** Compares the traces of two runs line by line. The second trace is not stored. */
export class Comparison {
  readonly #first: string[] = [];
  #seconds = 0;
  #difference: string | null = null;

  /** The next line of the first run. */
  readonly first = (line: string): void => {
    this.#first.push(line);
  };

  /** The next line of the second run, which starts after the first has ended. */
  readonly second = (line: string): void => {
    const at = this.#seconds++;
    if (this.#difference === null && line !== this.#first[at])
      this.#difference = differenceAt(at, this.#first[at], line);
  };

  /** Describes the first event that differs, or null if none does. Read it after both runs. */
  get difference(): string | null {
    if (this.#difference !== null || this.#seconds === this.#first.length) return this.#difference;
    return differenceAt(this.#seconds, this.#first[this.#seconds], undefined);
  }
}

function differenceAt(at: number, first = '(none)', second = '(none)'): string {
  return `event ${at + 1}:\n  first  ${first}\n  second ${second}`;
}
