/** Names a cycle of dependencies, and gives the reason for each of them. */
import type { Dependency } from './cycle_search.ts';
import { type Finding, showElement, showRead } from './findings.ts';
import type { Append, Read, Transaction } from './transactions.ts';
import type { AnomalyName, CycleName } from './types.ts';

export function explainCycle(found: readonly Dependency[]): Finding {
  const cycle = shortened(found);
  const lines = cycle.map(
    (one) => `  ${one.from.name} is before ${one.to.name} (${one.kind}): ${reasonFor(one)}`,
  );
  return {
    name: nameOf(cycle),
    text: `no order fits this cycle\n${lines.join('\n')}`,
    transactions: cycle.map(({ from }) => from),
  };
}

function nameOf(cycle: readonly Dependency[]): AnomalyName {
  const kinds = cycle.map(({ kind }) => kind);
  const rws = kinds.filter((kind) => kind === 'rw').length;
  let name: CycleName = 'G-nonadjacent';
  if (rws === 0) name = kinds.includes('wr') ? 'G1c' : 'G0';
  else if (rws === 1) name = 'G-single';
  else if (kinds.some((kind, at) => kind === 'rw' && kinds.at(at - 1) === 'rw')) name = 'G2';
  if (kinds.includes('realtime')) return `${name}-realtime`;
  return kinds.includes('process') ? `${name}-process` : name;
}

/** Joins each run of appends to one key, and each run of one process, into one dependency. */
function shortened(cycle: readonly Dependency[]): Dependency[] {
  const startsRun = cycle.map((one, at) => joined(cycle[(at || cycle.length) - 1], one) === null);
  const earliest = cycle.reduce(
    (best, { from }, at) =>
      startsRun[at] && (!startsRun[best] || from.index < cycle[best].from.index) ? at : best,
    0,
  );
  const short: Dependency[] = [];
  for (const dependency of [...cycle.slice(earliest), ...cycle.slice(0, earliest)]) {
    const both = short.length === 0 ? null : joined(short[short.length - 1], dependency);
    if (both === null) short.push(dependency);
    else short[short.length - 1] = both;
  }
  return short;
}

function joined(first: Dependency, second: Dependency): Dependency | null {
  if (first.kind !== second.kind || first.key !== second.key || first.from === second.to) return null;
  const both = { ...first, to: second.to };
  return both.kind === 'process' || (both.kind === 'ww' && appendsInOrder(both) !== null) ? both : null;
}

/** An edge is added only where the steps exist that are looked up here. */
function reasonFor(dependency: Dependency): string {
  const { from, to, kind, key } = dependency;
  switch (kind) {
    case 'ww': {
      const [first, second] = appendsInOrder(dependency) as [Append, Append];
      const [early, late] = [showElement(first.element), showElement(second.element)];
      return Number.isFinite(second.position)
        ? `${first.key.name} has ${from.name}'s ${early} before ${to.name}'s ${late}`
        : `${first.key.name} was read with ${from.name}'s ${early}, and never with ${to.name}'s ${late}`;
    }
    case 'wr': {
      const isOfSource = ({ list }: Read): boolean => key?.appends.get(list[list.length - 1])?.by === from;
      const read = stepsOn(to, dependency, 'read').find(isOfSource) as Read;
      return `${showRead(read)}, with ${from.name}'s ${showElement(read.list[read.list.length - 1])}`;
    }
    case 'rw': {
      const read = stepsOn(from, dependency, 'read').reduce((a, b) =>
        b.list.length < a.list.length ? b : a,
      );
      const missed = stepsOn(to, dependency, 'append').find(({ position }) => position >= read.list.length);
      return `${showRead(read)}, without ${to.name}'s ${showElement((missed as Append).element)}`;
    }
    case 'process':
      return 'one process ran them in that order';
    case 'realtime':
      return `${from.name} returned before ${to.name} was called`;
  }
}

/** An append of the first transaction and a later one of the second, if there are such. */
function appendsInOrder(dependency: Dependency): [Append, Append] | null {
  const first = stepsOn(dependency.from, dependency, 'append').reduce((a, b) =>
    b.position < a.position ? b : a,
  );
  const second = stepsOn(dependency.to, dependency, 'append').find(
    ({ position }) => position > first.position,
  );
  return second === undefined ? null : [first, second];
}

function stepsOn<Type extends 'append' | 'read'>(
  { steps }: Transaction,
  { key }: Dependency,
  type: Type,
): Extract<Append | Read, { type: Type }>[] {
  return steps.filter(
    (step): step is Extract<Append | Read, { type: Type }> => step.key === key && step.type === type,
  );
}
