/** Parsers for the values of the benchmarks' options. */
import { InvalidArgumentError } from '@commander-js/extra-typings';

export function atLeast(least: number): (text: string) => number {
  return (text) => {
    if (/^\d+$/.test(text) && Number(text) >= least) return Number(text);
    throw new InvalidArgumentError(`It takes a whole number of at least ${least}.`);
  };
}

export function positive(text: string): number {
  if (Number(text) > 0) return Number(text);
  throw new InvalidArgumentError('It takes a positive number.');
}

export function oneOf<Name extends string>(names: readonly Name[]): (text: string) => Name {
  return (text) => {
    const name = names.find((one) => one === text);
    if (name !== undefined) return name;
    throw new InvalidArgumentError(`There are: ${names.join(', ')}.`);
  };
}

/** Items that are separated by commas. */
export function listOf<Item>(parse: (text: string) => Item): (text: string) => Item[] {
  return (text) => text.split(',').map((item) => parse(item));
}

export function pattern(text: string): RegExp {
  return new RegExp(text);
}
