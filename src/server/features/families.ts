/** Collects metric families in the form that the Prometheus client renders. The node keeps plain counts; they are read at a scrape. */
import { BOUNDS_MS, type Histogram } from '../../base/histogram.ts';

type Labels = Readonly<Record<string, string | number>>;
type Series<Value> = Value | readonly (readonly [Labels, Value])[];

export type Distribution = Pick<Histogram, 'count' | 'sumMs' | 'cumulative'>;

interface Sample {
  readonly labels: Labels;
  readonly value: number;
  readonly metricName?: string;
}

/** Turns each field of `values` into one metric series, with the field's name as the value of `label`. */
export function by(label: string, values: Readonly<Record<string, number>>): [Labels, number][] {
  return Object.entries(values).map(([name, value]) => [{ [label]: name }, value]);
}

export class Families {
  readonly all: object[] = [];
  readonly #prefix: string;

  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  gauge(name: string, help: string, series: Series<number>): void {
    this.#add('gauge', name, help, samplesOf(series));
  }

  counter(name: `${string}_total`, help: string, series: Series<number>): void {
    this.#add('counter', name, help, samplesOf(series));
  }

  histogram(name: `${string}_seconds`, help: string, series: Series<Distribution>): void {
    const bounds = [...BOUNDS_MS.map((ms) => ms / 1000), '+Inf'];
    const samples = ('cumulative' in series ? [[{}, series] as const] : series).flatMap(
      ([labels, histogram]) => [
        ...histogram.cumulative().map((value, at) => ({
          metricName: `${this.#prefix}${name}_bucket`,
          labels: { ...labels, le: bounds[at] },
          value,
        })),
        { metricName: `${this.#prefix}${name}_sum`, labels, value: histogram.sumMs / 1000 },
        { metricName: `${this.#prefix}${name}_count`, labels, value: histogram.count },
      ],
    );
    this.#add('histogram', name, help, samples);
  }

  #add(type: string, name: string, help: string, values: readonly Sample[]): void {
    this.all.push({ name: this.#prefix + name, help: `${help}.`, type, aggregator: 'first', values });
  }
}

function samplesOf(series: Series<number>): Sample[] {
  return typeof series === 'number'
    ? [{ labels: {}, value: series }]
    : series.map(([labels, value]) => ({ labels, value }));
}
