/** The anomalies found so far, and the words that their messages share. */
import type { Read, Transaction } from './transactions.ts';
import type { AnomalyName } from './types.ts';

export interface Finding {
  readonly name: AnomalyName;
  readonly text: string;
  readonly transactions: readonly Transaction[];
}

/** Keeps the first example of each anomaly. */
export class Findings {
  readonly byName = new Map<AnomalyName, Finding>();

  add(name: AnomalyName, text: string, ...transactions: Transaction[]): void {
    if (!this.byName.has(name)) this.byName.set(name, { name, text, transactions });
  }
}

const ELEMENTS_SHOWN_MAX = 6;

/** A long list is cut to the elements that lead up to the one at `last`. */
export function showList(list: readonly string[], last = list.length - 1): string {
  const end = Math.min(list.length, Math.max(last + 1, ELEMENTS_SHOWN_MAX));
  const start = Math.max(0, end - ELEMENTS_SHOWN_MAX);
  const shown = list.slice(start, end).map(showElement);
  return `[${start > 0 ? '... ' : ''}${shown.join(' ')}${end < list.length ? ' ...' : ''}]`;
}

export function showElement(element: string): string {
  return /^[^\s"[\]]+$/.test(element) ? element : JSON.stringify(element);
}

/** Such as `T3 read x = [1 2]`. */
export function showRead({ by, key, list }: Read, last?: number): string {
  return `${by.name} read ${key.name} = ${showList(list, last)}`;
}
