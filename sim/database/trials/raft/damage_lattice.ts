/**
 * The lattice of the CTRL paper (Alagappan et al., FAST '18, section 4.1 and figure 5). A leader wrote some entries and
 * died. Each node is down, or holds each entry intact, damaged or not at all. The required outcome follows from the meaning
 * of commit:
 * - An entry may have been committed unless a majority is up and never had it. Such an entry must not be lost.
 * - If no running node has an intact copy of such an entry, the group must wait and must not serve.
 * - Otherwise the group must serve. It may keep or discard entries that were certainly not committed.
 *
 * Beyond the paper, a node may have lost entries together with their headers. It is then fenced, and does not count as never
 * having had them. The group may wait until a majority of unfenced nodes is up.
 */

import { utf8 } from '../../../../src/codec/bytes.ts';
import { type Entry, EntryKind } from '../../../../src/log/entry.ts';
import type { SimRandom } from '../../../env/random.ts';
import { rotEntry, rotHeader } from '../storage/log_rot.ts';
import { ELECTION_TIMEOUT_MS, US_PER_MS } from './core_weather.ts';
import { DamageGroup, type DamageNode } from './damage_group.ts';

/** Null means that the node is down. */
export type NodeState = {
  /** The length of its log, as far as the node knows. */
  readonly length: number;
  /** Which of its entries are damaged. */
  readonly damaged: ReadonlySet<number>;
  /** The node also had the remaining entries, but has lost even their indices and terms. */
  readonly forgets?: true;
} | null;

export type Expected =
  | { readonly outcome: 'waits' }
  /** The entries up to `recovered` must survive. */
  | { readonly outcome: 'serves'; readonly recovered: number };

export type Outcome = 'recovered' | 'discarded' | 'waiting';

const WAIT_US = 30 * ELECTION_TIMEOUT_MS * US_PER_MS;
const STEP_US = 10 * US_PER_MS;
const CUT_US = 6 * ELECTION_TIMEOUT_MS * US_PER_MS;

/** All states of one node whose log has up to `entries` entries. */
export function nodeStates(entries: number): NodeState[] {
  const states: NodeState[] = [null];
  for (let length = 0; length <= entries; length++) {
    for (let mask = 0; mask < 1 << length; mask++) {
      const damaged = new Set<number>();
      for (let index = 1; index <= length; index++) if ((mask >> (index - 1)) & 1) damaged.add(index);
      states.push({ length, damaged });
    }
  }
  return states;
}

export function expectedOf(states: readonly NodeState[], entries: number): Expected {
  const up = states.filter((state) => state !== null);
  const majority = (states.length >> 1) + 1;
  if (up.length < majority) return { outcome: 'waits' };
  let recovered = 0;
  for (let index = 1; index <= entries; index++) {
    if (countWithout(states, index) >= majority) break;
    if (!up.some(({ length, damaged }) => length >= index && !damaged.has(index)))
      return { outcome: 'waits' };
    recovered = index;
  }
  return { outcome: 'serves', recovered };
}

/** Counts the running nodes that never had the entry. */
function countWithout(states: readonly NodeState[], index: number): number {
  return states.filter((state) => state !== null && state.forgets !== true && state.length < index).length;
}

/** Whether a majority is up and knows which entries it had, so that the group need not wait for the other nodes. */
function majorityKnowsItsLog(states: readonly NodeState[]): boolean {
  return 2 * states.filter((state) => state !== null && state.forgets !== true).length > states.length;
}

/** One combination of log states to test. `terms` holds the entries' terms. The nodes start in the last one. */
export interface Lattice {
  readonly states: readonly NodeState[];
  readonly terms: readonly number[];
  /**
   * With `of-the-longest`, the others at first reach only the node with the longest log, so that it leads despite its
   * damage. By default all nodes are connected.
   */
  readonly links?: 'all' | 'of-the-longest';
}

/** Runs a group from one combination of log states, and returns the outcome. Throws if the outcome is wrong. */
export function tryLattice({ states, terms, links = 'all' }: Lattice, random: SimRandom): Outcome {
  const group = new DamageGroup({
    random,
    nodes: states.length,
    segmentBytes: 1 << 16,
    syncUs: { min: 50, max: 200 },
    delayUsMax: US_PER_MS,
  });
  const entries = terms.map((term, at): Entry => {
    return { index: at + 1, term, kind: EntryKind.Command, payload: utf8(`write ${at + 1}`) };
  });
  const lastTerm = Math.max(1, ...terms);
  for (const [at, state] of states.entries()) {
    const node = group.nodes[at];
    if (state === null || node === undefined) continue;
    const { length, damaged, forgets = false } = state;
    group.write(node, forgets ? entries : entries.slice(0, length), lastTerm);
    for (const index of damaged) rotEntry(node.disk, index);
    if (forgets) for (const { index } of entries.slice(length).reverse()) rotHeader(node.disk, index);
  }
  const running = group.nodes.filter((_node, at) => states[at] !== null);
  if (links === 'of-the-longest') cutAroundLongest(group, running, states);
  for (const node of running) group.start(node);
  const expected = expectedOf(states, terms.length);
  const serves = runUntilItServes(group, running);
  check(group);
  if (expected.outcome === 'waits') {
    if (serves) throw new Error('the group serves, although an entry may be missing');
    checkNothingIsDropped(running, states, entries);
    return 'waiting';
  }
  if (!serves && !majorityKnowsItsLog(states)) return 'waiting';
  if (!serves) throw new Error('the group does not serve, although nothing is missing');
  checkContent(running, entries, expected.recovered);
  const held = Math.max(0, ...states.map((state) => state?.length ?? 0));
  const [first] = running;
  const kept = entries.filter(({ index, term }) => first !== undefined && holds(first, index, term)).length;
  return kept < held ? 'discarded' : 'recovered';
}

function cutAroundLongest(
  group: DamageGroup,
  running: readonly DamageNode[],
  states: readonly NodeState[],
): void {
  const lengthOf = ({ id }: DamageNode): number => states[id - 1]?.length ?? 0;
  const [longest] = [...running].sort((one, other) => lengthOf(other) - lengthOf(one));
  const others = running.filter((node) => node !== longest);
  for (const { id } of others) for (const to of others) group.cut.add(`${id}>${to.id}`);
  group.scheduler.after(CUT_US, () => group.cut.clear());
}

/** Proposes a write, and returns whether all running nodes apply it. */
function runUntilItServes(group: DamageGroup, running: readonly DamageNode[]): boolean {
  const end = group.scheduler.nowUs + WAIT_US;
  let wanted: number | null = null;
  let wantedTerm = 0;
  while (group.scheduler.nowUs < end && group.failure === null) {
    group.scheduler.runUntil(group.scheduler.nowUs + STEP_US);
    const { leader } = group;
    if (leader === null || leader.raft === null) continue;
    const { term } = leader.raft;
    if (wanted === null || term !== wantedTerm) {
      group.act(leader, (raft) => {
        const index = raft.propose(utf8('one more'));
        wanted = typeof index === 'number' ? index : null;
        wantedTerm = term;
      });
    }
    const goal = wanted;
    if (goal !== null && running.every(({ applied, raft }) => raft !== null && applied >= goal)) return true;
  }
  return false;
}

function check(group: DamageGroup): void {
  if (group.failure !== null) throw new Error(group.failure);
}

function checkContent(running: readonly DamageNode[], entries: readonly Entry[], recovered: number): void {
  for (const { id, groupLog } of running) {
    for (const { index, term, payload } of entries.slice(0, recovered)) {
      const found = groupLog?.entry(index);
      if (found?.term === term && Buffer.compare(found.payload, payload) === 0) continue;
      throw new Error(`node ${id} has lost entry ${index}, which may have been committed`);
    }
    if (groupLog?.damagedCount !== 0) throw new Error(`node ${id} serves with a damaged log`);
  }
}

/** No node may drop an entry that might have been committed. */
function checkNothingIsDropped(
  running: readonly DamageNode[],
  states: readonly NodeState[],
  entries: readonly Entry[],
): void {
  const majority = (states.length >> 1) + 1;
  for (const { index, term } of entries) {
    if (countWithout(states, index) >= majority) return;
    for (const node of running) {
      const { id } = node;
      const length = states[id - 1]?.length ?? 0;
      if (length >= index && !holds(node, index, term)) {
        throw new Error(`node ${id} has dropped entry ${index}, which may have been committed`);
      }
    }
  }
}

/** Compares only the index and term, because the payload may be damaged. */
function holds({ groupLog }: DamageNode, index: number, term: number): boolean {
  return groupLog !== null && groupLog.lastIndex >= index && groupLog.termAt(index) === term;
}
