/**
 * Checks strict serializability of transactions that append unique words to keys and read whole values, as Elle does
 * (Kingsbury and Alvaro, 2020). A key's final value gives the order of its writes, so no search is needed: the history is
 * strictly serializable exactly if the graph of dependencies and real-time order has no cycle.
 */

/** Every word ends with this character, and contains it nowhere else. */
export const WORD_END = ';';

export interface Append {
  readonly key: string;
  readonly word: string;
  /** The length that the reply gave, if there was one. */
  length?: number;
}

export interface AppendTransaction {
  readonly name: string;
  readonly startUs: number;
  endUs: number;
  outcome: 'done' | 'refused' | 'unknown';
  readonly appends: readonly Append[];
  /** What it read before its own appends. */
  readonly reads: { readonly key: string; readonly value: string }[];
  /** An earlier transaction of the same pipeline that it must follow if it is done, unless the earlier one has no effect. */
  readonly after?: AppendTransaction | undefined;
}

type Graph = Map<AppendTransaction, Map<AppendTransaction, string>>;

/** Returns what is wrong with the history, or null. @param finals The value of each key after all transactions. */
export function checkAppends(
  history: readonly AppendTransaction[],
  finals: ReadonlyMap<string, string>,
): string | null {
  const writers = new Map(
    history.flatMap((one) => one.appends.map(({ key, word }) => [`${key} ${word}`, one] as const)),
  );
  /** For each key, its writers in order. */
  const versions = new Map<string, AppendTransaction[]>();
  const ends = new Map<string, number>();
  for (const [key, value] of finals) {
    if (!isWhole(value)) return `${key} ends in the middle of a word: ${value}`;
    const order: AppendTransaction[] = [];
    let end = 0;
    for (const word of wordsOf(value)) {
      const writer = writers.get(`${key} ${word}`);
      if (writer === undefined) return `nobody has appended ${word} to ${key}`;
      if (ends.has(`${key} ${word}`)) return `${writer.name} took effect twice in ${key}: ${value}`;
      end += word.length;
      ends.set(`${key} ${word}`, end);
      order.push(writer);
    }
    versions.set(key, order);
  }
  const graph: Graph = new Map();
  for (const one of history) {
    const problem = problemOf(one, ends, finals);
    if (problem !== null) return `${one.name} ${problem}`;
    if (one.outcome === 'done' || one.appends.some(({ key, word }) => ends.has(`${key} ${word}`)))
      graph.set(one, new Map());
  }
  addEdges(graph, versions);
  return findCycle(graph);
}

function isWhole(value: string): boolean {
  return value === '' || value.endsWith(WORD_END);
}

function wordsOf(value: string): string[] {
  return value
    .split(WORD_END)
    .slice(0, -1)
    .map((word) => word + WORD_END);
}

function problemOf(
  one: AppendTransaction,
  ends: ReadonlyMap<string, number>,
  finals: ReadonlyMap<string, string>,
): string | null {
  const missing = one.appends.filter(({ key, word }) => !ends.has(`${key} ${word}`));
  const tookEffect = missing.length < one.appends.length;
  if (tookEffect && one.outcome === 'refused') return 'was refused, and took effect';
  if (missing.length > 0 && (tookEffect || one.outcome === 'done'))
    return `${tookEffect ? 'took effect in part' : 'was acknowledged'}, and is missing in ${missing[0].key}`;
  for (const { key, word, length } of one.appends) {
    const end = ends.get(`${key} ${word}`);
    if (length !== undefined && length !== end)
      return `was answered ${length} for ${key}, and ends at ${end}`;
  }
  const early = one.reads.find(({ key, value }) =>
    one.appends.some(
      (append) =>
        append.key === key && value.length >= (ends.get(`${key} ${append.word}`) ?? Number.POSITIVE_INFINITY),
    ),
  );
  if (early !== undefined) return `read its own later append in ${early.key}`;
  const wrong = one.reads.find(
    ({ key, value }) => !isWhole(value) || !(finals.get(key) ?? '').startsWith(value),
  );
  return wrong === undefined
    ? null
    : `read '${wrong.value}' in ${wrong.key}, which ends as '${finals.get(wrong.key)}'`;
}

function addEdges(graph: Graph, versions: ReadonlyMap<string, readonly AppendTransaction[]>): void {
  const link = (
    from: AppendTransaction | undefined,
    to: AppendTransaction | undefined,
    why: string,
  ): void => {
    if (from !== undefined && to !== undefined && from !== to) graph.get(from)?.set(to, why);
  };
  for (const [key, order] of versions)
    for (const [at, writer] of order.entries()) link(order[at - 1], writer, `wrote ${key} before`);
  const byStart = [...graph.keys()].sort((a, b) => a.startUs - b.startUs);
  for (const [position, one] of byStart.entries()) {
    for (const { key, value } of one.reads) {
      const [order = [], seen] = [versions.get(key), wordsOf(value).length];
      link(order[seen - 1], one, `was read in ${key} by`);
      link(one, order[seen], `read ${key} without the write of`);
    }
    if (one.outcome !== 'done') continue;
    link(one.after, one, 'was pipelined before');
    // Once a successor has ended too, the later ones follow through it.
    let coveredUs = Number.POSITIVE_INFINITY;
    for (let at = position + 1; at < byStart.length; at++) {
      const later = byStart[at];
      if (later.startUs > coveredUs) break;
      if (later.startUs <= one.endUs) continue;
      link(one, later, 'ended before the start of');
      if (later.outcome === 'done') coveredUs = Math.min(coveredUs, later.endUs);
    }
  }
}

/** Removes transactions without predecessors until none is left, or only cycles and what follows them. */
function findCycle(graph: Graph): string | null {
  const predecessors = new Map([...graph.keys()].map((one) => [one, new Set<AppendTransaction>()]));
  for (const [from, edges] of graph) for (const to of edges.keys()) predecessors.get(to)?.add(from);
  const free = [...graph.keys()].filter((one) => predecessors.get(one)?.size === 0);
  for (const one of free) {
    predecessors.delete(one);
    for (const next of graph.get(one)?.keys() ?? []) {
      const before = predecessors.get(next);
      if (before?.delete(one) === true && before.size === 0) free.push(next);
    }
  }
  const trail: AppendTransaction[] = [];
  let [one] = predecessors.keys();
  if (one === undefined) return null;
  for (; !trail.includes(one); [one] = predecessors.get(one) ?? []) trail.unshift(one);
  const cycle = trail.slice(0, trail.indexOf(one) + 1);
  const steps = cycle.map(
    (from, at) => `${from.name} ${graph.get(from)?.get(cycle[(at + 1) % cycle.length])}`,
  );
  return `no order explains this: ${steps.join(' ')} ${cycle[0].name}`;
}
