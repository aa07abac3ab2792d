/**
 * Finds the order of a key's appends. Every read must be a prefix of the longest one, which then is that order. An append that
 * no read shows comes after all that some read shows, if it took effect at all.
 */
import { type Findings, showElement, showRead } from './findings.ts';
import type { Append, Key, Read } from './transactions.ts';
import type { DirectAnomalyName } from './types.ts';

/** Sets `key.order` and the positions of its appends, unless it finds an anomaly that leaves the order in doubt. */
export function orderAppends(key: Key, findings: Findings): void {
  if (key.reads.length === 0) return;
  const longest = key.reads.reduce((best, read) => (read.list.length > best.list.length ? read : best));
  let order = appendsOf(longest, findings);
  for (const read of key.reads) {
    const at = read.list.findIndex((element, position) => element !== longest.list[position]);
    if (at < 0) continue;
    const text = `${showRead(read, at)}, but ${showRead(longest, at)}, and neither list begins with the other`;
    findings.add('incompatible-order', text, read.by, longest.by);
    appendsOf(read, findings);
    order = null;
  }
  key.order = order;
  for (const [position, append] of order?.entries() ?? []) append.position = position;
}

/** Null if no committed transactions could have made this list. */
function appendsOf(read: Read, findings: Findings): Append[] | null {
  const appends = new Set<Append>();
  let aborted: Append | null = null;
  let isPossible = true;
  const report = (name: DirectAnomalyName, at: number, text: string, ...others: Append[]): void => {
    findings.add(name, `${showRead(read, at)}, ${text}`, read.by, ...others.map(({ by }) => by));
    isPossible = false;
  };
  for (const [at, element] of read.list.entries()) {
    const append = read.key.appends.get(element);
    if (append === undefined) {
      report('garbage-read', at, `but nobody appended ${showElement(element)}`);
      continue;
    }
    const { by, next } = append;
    if (appends.has(append))
      report('duplicate-elements', at, `but ${by.name} appended ${showElement(element)} only once`, append);
    else if (next !== null && appends.has(next)) {
      const text = `but ${by.name} appended ${showElement(element)} before ${showElement(next.element)}`;
      report('reordered-appends', at, text, append);
    }
    if (by.outcome === 'fail') {
      report('G1a', at, `but ${by.name}, which appended ${showElement(element)}, failed`, append);
      aborted = append;
    } else if (by.outcome === 'ok' && aborted !== null) {
      const text = `so ${by.name} appended ${showElement(element)} to a list with ${showElement(aborted.element)} of ${aborted.by.name}, which failed`;
      report('dirty-update', at, text, append, aborted);
      aborted = null;
    }
    appends.add(append);
  }
  return isPossible ? [...appends] : null;
}
