/** Makes the clusters when they are first needed, and again after one was spoilt. All commands share them. */
import { PREPARED } from '../../bench/costs/data.ts';
import { Cluster } from './cluster.ts';
import { largeData, smallData } from './data.ts';
import type { Meter } from './meter.ts';
import type { Way } from './ways.ts';

/** A command that may change more than the keys that it names gets small data, which are quickly loaded again. */
export type Data = 'large' | 'small';

const SENT_BYTES_MAX = 256 * 1024 * 1024;
const LIBRARY = "#!lua name=other\nredis.register_function('other', function() end)";

export class Clusters {
  readonly #members: number;
  readonly #meter: Meter;
  readonly #clusters = new Map<string, Cluster>();
  #prepared: Record<string, string> | undefined;

  constructor(members: number, meter: Meter) {
    this.#members = members;
    this.#meter = meter;
  }

  of(data: Data, layout: Way['layout']): Cluster {
    const make = () =>
      new Cluster(layout, data === 'large' ? largeData(this.#members) : smallData(), this.#meter);
    return this.#clusters.getOrInsertComputed(`${data} ${layout}`, make);
  }

  discard(data: Data, only?: Way['layout']): void {
    for (const layout of only === undefined ? ['whole', 'split'] : [only])
      this.#clusters.delete(`${data} ${layout}`);
  }

  /** Only the long tests send so much. */
  discardWorn(): void {
    for (const [name, { sentBytes }] of this.#clusters)
      if (sentBytes > SENT_BYTES_MAX) this.#clusters.delete(name);
  }

  /** The words of shapes that only a node can make, such as a dump. */
  prepared(): Record<string, string> {
    if (this.#prepared !== undefined) return this.#prepared;
    // A feed from now on suits every cluster.
    const { revision, ...reads }: typeof PREPARED = { ...PREPARED, functions: ['FUNCTION', 'DUMP'] };
    const answers = this.of('large', 'whole').run(Object.values(reads));
    this.#prepared = { revision: '$', library: LIBRARY };
    for (const [at, name] of Object.keys(reads).entries())
      this.#prepared[name] = String([answers[at]].flat().at(-1));
    return this.#prepared;
  }
}
