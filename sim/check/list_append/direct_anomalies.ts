/** The anomalies that one transaction shows by itself, or with one other. */
import { type Findings, showElement, showList, showRead } from './findings.ts';
import type { Append, Key, Read, Transaction } from './transactions.ts';

/** G1b: a read ends with an element after which its writer appended more to that key. */
export function findIntermediateReads({ reads, appends }: Key, findings: Findings): void {
  for (const read of reads) {
    const last = appends.get(read.list[read.list.length - 1]);
    if (last === undefined || last.next === null || last.by === read.by) continue;
    const text = `${showRead(read)}, but ${last.by.name} appended ${showElement(last.element)} and then ${showElement(last.next.element)}`;
    findings.add('G1b', text, read.by, last.by);
  }
}

/** A read must show the transaction's last read of that key and then its appends since, and none of its later ones. */
export function findInternalAnomalies(transaction: Transaction, findings: Findings): void {
  for (const steps of stepsByKey(transaction)) {
    const later = new Set(steps.flatMap((step) => (step.type === 'append' ? step.element : [])));
    let lastRead: Read | null = null;
    let appended: string[] = [];
    for (const step of steps) {
      if (step.type === 'append') {
        later.delete(step.element);
        appended.push(step.element);
        continue;
      }
      const { list } = step;
      const early = later.size === 0 ? -1 : list.findIndex((element) => later.has(element));
      if (early >= 0) {
        const text = `${showRead(step, early)}, and only then appended ${showElement(list[early])}`;
        findings.add('future-read', text, transaction);
      }
      const before = lastRead?.list ?? list.slice(0, Math.max(0, list.length - appended.length));
      const expected = before.concat(appended);
      const at = expected.findIndex((element, position) => element !== list[position]);
      if (at >= 0 || expected.length < list.length) {
        const differsAt = at >= 0 ? at : expected.length;
        const text =
          lastRead === null
            ? `${showRead(step)}, which does not end with its own appends, ${showList(appended)}`
            : `${showRead(step, differsAt)}, but its own earlier steps make that ${showList(expected, differsAt)}`;
        findings.add('internal', text, transaction);
      }
      [lastRead, appended] = [step, []];
    }
  }
}

/** Two transactions read the same list and then append to it. No read has to show their appends. */
export function findLostUpdates(transactions: readonly Transaction[], findings: Findings): void {
  const updaters = new Map<string, Transaction>();
  for (const transaction of transactions) {
    for (const [first, ...rest] of stepsByKey(transaction)) {
      if (first.type !== 'read' || !rest.some(({ type }) => type === 'append')) continue;
      const other = updaters.getOrInsert(JSON.stringify([first.key.name, first.list]), transaction);
      if (other === transaction) continue;
      const text = `${other.name} and ${transaction.name} both read ${first.key.name} = ${showList(first.list)}, and then appended to it`;
      findings.add('lost-update', text, other, transaction);
      return;
    }
  }
}

/** The steps on each key that has several. */
function stepsByKey({ steps }: Transaction): (Append | Read)[][] {
  return [...Map.groupBy(steps, ({ key }) => key).values()].filter(({ length }) => length > 1);
}
