/**
 * Checks transactions that append unique elements to lists and read whole lists, by the method of Elle (Kingsbury and Alvaro,
 * "Elle: Inferring Isolation Anomalies from Experimental Observations", 2020). A read shows the order of all appends before it,
 * so the dependencies between transactions follow without a search, and each of Adya's anomalies is a kind of cycle in them.
 *
 * Unlike Elle, it reports only the gravest cycle, infers no order of appends for a key whose reads contradict each other, and
 * also reports elements that nobody appended, and the appends of one transaction in the wrong order.
 */
import { alignColumns } from '../describe.ts';
import { EmptyHistoryError } from '../empty_history.ts';
import { timesOf } from '../own_model_explain.ts';
import { CycleSearch, type Dependency } from './cycle_search.ts';
import { DependencyGraph } from './dependency_graph.ts';
import { findIntermediateReads, findInternalAnomalies, findLostUpdates } from './direct_anomalies.ts';
import { explainCycle } from './explain_cycle.ts';
import { type Finding, Findings, showElement, showList } from './findings.ts';
import { CYCLES, DEFAULT_LEVEL, type Level, levelNamed, ORDERS } from './levels.ts';
import { orderAppends } from './order_appends.ts';
import { indexHistory, type ListHistory, type Transaction } from './transactions.ts';
import type { ListAppendCheckOptions, ListAppendVerdict, ListCall } from './types.ts';

/** The common names of Adya's anomalies. */
const ALIASES: Readonly<Record<string, string>> = {
  G0: 'write cycle',
  G1a: 'aborted read',
  G1b: 'intermediate read',
  G1c: 'circular information flow',
  'G-single': 'as in read skew',
  'G-single-process': 'as in a stale read',
  'G-single-realtime': 'as in a stale read',
  'G-nonadjacent': 'as in a long fork',
  G2: 'as in write skew',
};

/**
 * Takes time and memory in proportion to the size of the history.
 *
 * @throws EmptyHistoryError if no call succeeded; ModelError if a call is malformed; RangeError for an unknown level.
 */
export function checkListAppend(
  calls: readonly ListCall[],
  { level: levelName = DEFAULT_LEVEL, processNoun = 'process' }: ListAppendCheckOptions = {},
): ListAppendVerdict {
  const level = levelNamed(levelName);
  const history = indexHistory(calls);
  if (!calls.some(({ result }) => result.type === 'ok')) throw new EmptyHistoryError(calls.length);
  const found = directAnomalies(history, level);
  const cycle = gravestCycle(new DependencyGraph(history, level.order), level);
  if (cycle !== null) found.push(explainCycle(cycle));
  if (found.length === 0) return { type: 'valid' };
  const anomalies = found.map(({ name, text, transactions }) => ({
    name,
    message: `${name}${name in ALIASES ? ` (${ALIASES[name]})` : ''}: ${text}`,
    calls: [...new Set(transactions)].map(({ call }) => call),
  }));
  const reasons = anomalies.map(({ message }) => message).join('\n');
  const table = formatTransactions(new Set(found.flatMap(({ transactions }) => transactions)), processNoun);
  return { type: 'invalid', anomalies, message: `not ${levelName}\n${reasons}\n\n${table}` };
}

/** Also orders the appends of each key. */
function directAnomalies({ transactions, keys }: ListHistory, { allowed }: Level): Finding[] {
  const findings = new Findings();
  for (const key of keys) {
    orderAppends(key, findings);
    findIntermediateReads(key, findings);
  }
  for (const transaction of transactions) findInternalAnomalies(transaction, findings);
  findLostUpdates(transactions, findings);
  for (const name of allowed) findings.byName.delete(name);
  return [...findings.byName.values()];
}

/** A cycle in the data alone is graver than any that needs the order of a process, and that is graver than real time. */
function gravestCycle(
  graph: DependencyGraph,
  { mildestCycle, order: strictest }: Level,
): Dependency[] | null {
  if (new CycleSearch(graph, mildestCycle, strictest).isAcyclic) return null;
  for (const order of ORDERS.slice(0, ORDERS.indexOf(strictest) + 1)) {
    for (const name of CYCLES.slice(0, CYCLES.indexOf(mildestCycle) + 1)) {
      const cycle = new CycleSearch(graph, name, order).shortest();
      if (cycle !== null) return cycle;
    }
  }
  return null;
}

function formatTransactions(transactions: ReadonlySet<Transaction>, processNoun: string): string {
  const rows = [...transactions]
    .sort((a, b) => a.index - b.index)
    .map(({ name, call, outcome, steps }) => {
      const texts = steps.map((step) =>
        step.type === 'append'
          ? `append ${showElement(step.element)} to ${step.key.name}`
          : `read ${step.key.name} = ${showList(step.list)}`,
      );
      const failed = outcome === 'fail' ? ' (failed)' : '';
      return [name, ...timesOf(call), String(call.process), texts.join(', ') + failed];
    });
  return alignColumns([['name', 'called', 'returned', processNoun, 'steps'], ...rows]);
}
