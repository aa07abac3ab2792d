/** Runs `instant_reader.ts` over a link, and reads what belongs to no key beside it. */

import { isDeepStrictEqual } from 'node:util';
import { EnvelopeError } from '../../base/errors.ts';
import type { Link } from './export_run.ts';
import { InstantReader, type Page, type ReaderOptions } from './instant_reader.ts';

export interface InstantOptions extends ReaderOptions {
  /** A link to one of the databases, for what their keys say of keys outside the export. Default: the export's own. */
  readonly linkTo?: (bucket: string) => Link;
}

const OPEN_ATTEMPTS = 5;

export class Instant {
  readonly #link: Link;
  readonly #linkTo: InstantOptions['linkTo'];
  readonly #reader: InstantReader;

  /**
   * Close the instant after use.
   * @param readRest Reads what belongs to no key, such as indexes. It held at the instant if it is the same before and after.
   */
  static async open<Rest>(
    link: Link,
    options: InstantOptions,
    readRest: () => Promise<Rest>,
  ): Promise<{ readonly instant: Instant; readonly rest: Rest }> {
    let before = await readRest();
    for (let attempt = 0; attempt < OPEN_ATTEMPTS; attempt++) {
      const opening = InstantReader.open(options);
      let next = opening.next([]);
      while (next.done !== true) next = opening.next(await link.send(next.value.commands));
      const instant = new Instant(link, options, next.value);
      const rest = await readRest();
      if (isDeepStrictEqual(rest, before)) return { instant, rest };
      before = rest;
      await instant.close();
    }
    throw new EnvelopeError('EXPORT', 'the indexes or functions keep changing: try again later');
  }

  private constructor(link: Link, { linkTo }: InstantOptions, reader: InstantReader) {
    this.#link = link;
    this.#linkTo = linkTo;
    this.#reader = reader;
  }

  /** @throws ClientError with `EXPORT_LOST` if a node has lost its state */
  async *pages(): AsyncGenerator<Page> {
    const reading = this.#reader.pages();
    for (let next = reading.next([]); next.done !== true;) {
      const step = next.value;
      if ('records' in step) {
        yield step;
        next = reading.next([]);
      } else {
        const link = (step.bucket !== undefined && this.#linkTo?.(step.bucket)) || this.#link;
        next = reading.next(await link.send(step.commands));
      }
    }
  }

  /** A failure is ignored. */
  async close(): Promise<void> {
    await this.#link.send([this.#reader.closing]).catch(() => {});
  }
}
