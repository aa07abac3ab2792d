/** An operation from fast-check's `commands`. It has methods, so `perform` gets the object itself, and a file only its text. */
export class Command {
  readonly type: string;
  readonly #own: unknown;

  constructor(own: unknown) {
    this.type = String(own);
    this.#own = own;
  }

  get own(): unknown {
    return this.#own;
  }
}
