/** The inside of a node's box: its role, election timer and term, the end of its log, its tables, and what ails it. */

import { type Palette, termColour } from '../../../src/display/page/palette.js';
import { element } from '../../report/page/dom.js';
import { SHARDS_MAX } from '../limits.ts';
import { ENTRIES_SHOWN, type NodeView, type ReplicaView } from '../node_view.ts';
import { WORLD_OPTIONS } from '../world_options.ts';

/** For each group, the last index in any node's log. All nodes show the same range, so a lagging log has gaps. */
export type LogEnds = Readonly<Record<string, number>>;

/** Raft draws each timeout between the configured one and twice that. */
const TIMER_MS_MAX = 2 * WORLD_OPTIONS.timing.electionTimeoutMs;
const TABLES_SHOWN = 9;
const ENTRY_STATES = {
  committed: 'committed',
  uncommitted: 'not yet committed',
  torn: 'torn by the power loss',
};
const TABLE_STATES = { sound: '', flipped: ', with a flipped bit', damaged: ', damaged and put aside' };

export function logEnds(nodes: readonly NodeView[]): LogEnds {
  const ends: Record<string, number> = {};
  for (const { shard, entries } of nodes.flatMap(({ replicas }) => replicas))
    ends[String(shard)] = Math.max(ends[String(shard)] ?? 0, entries.at(-1)?.index ?? 0);
  return ends;
}

export function cardContent(node: NodeView, ends: LogEnds, palette: Palette): HTMLElement[] {
  const first = node.replicas.find(({ shard }) => shard === null);
  const shards = node.replicas.filter(({ shard }) => shard !== null);
  const isUp = node.state === 'up';
  const role = isUp ? (first?.role ?? 'follower') : node.state;
  const badge = element('span', { class: `role ${role}` }, [role === 'leader' ? '★ leader' : role]);
  const term = element('span', { class: 'term' }, isUp && first !== undefined ? [`term ${first.term}`] : []);
  const timer = element('i', { class: 'timer' });
  const head = element('span', { class: 'head' }, [
    element('b', {}, [`node ${node.id}`]),
    badge,
    timer,
    term,
  ]);
  colour(head, first?.term ?? 0, palette);
  const logs =
    shards.length === 0
      ? [row('log', first === undefined ? [] : entriesOf(first, ends, palette))]
      : shards.slice(0, SHARDS_MAX).map((replica) => {
          const star = isUp && replica.role === 'leader' ? '★ ' : '';
          return row(`${star}shard ${replica.shard}`, entriesOf(replica, ends, palette), 'shard');
        });
  const ailments = ailmentsOf(node, shards.length).map((text) => element('span', {}, [text]));
  return [
    head,
    ...logs,
    row('tables', tablesOf(node), 'tables'),
    element('span', { class: 'ailments' }, ailments),
  ];
}

/** Turns the ring of the election timer. It changes on every frame, so it is not part of `cardContent`. */
export function showTimer(card: HTMLElement, leftMs: number | null): void {
  const timer = card.querySelector<HTMLElement>('.timer');
  if (timer === null) return;
  timer.hidden = leftMs === null;
  timer.title = `election timer: ${Math.ceil(leftMs ?? 0)} ms left`;
  timer.style.setProperty('--left', String((leftMs ?? 0) / TIMER_MS_MAX));
}

/** The box in one sentence, for a screen reader. */
export function describeNode(node: NodeView): string {
  const [first] = node.replicas;
  const state = node.state === 'up' ? `${first.role} in term ${first.term}` : node.state;
  const log = `log up to entry ${first?.entries.at(-1)?.index ?? 0}`;
  return [`node ${node.id}`, state, log, `${node.tables.length} tables`, ...ailmentsOf(node, 0)].join(', ');
}

function row(name: string, cells: readonly HTMLElement[], kind = ''): HTMLElement {
  return element('span', { class: `row ${kind}` }, [element('small', {}, [name]), ...cells]);
}

function entriesOf({ shard, entries }: ReplicaView, ends: LogEnds, palette: Palette): HTMLElement[] {
  const firstIndex = Math.max(1, ends[String(shard)] - ENTRIES_SHOWN + 1);
  return Array.from({ length: ENTRIES_SHOWN }, (_none, at) => {
    const entry = entries.find(({ index }) => index === firstIndex + at);
    if (entry === undefined) {
      const isBeforeLog = firstIndex + at < (entries.at(0)?.index ?? 0);
      return element(
        'i',
        isBeforeLog ? { class: 'entry' } : { class: 'entry missing', title: 'not in this log' },
      );
    }
    const { index, term, state } = entry;
    const title = `entry ${index} of term ${term}, ${ENTRY_STATES[state]}`;
    return colour(element('i', { class: `entry ${state}`, title }, [String(index % 1000)]), term, palette);
  });
}

function tablesOf({ tables }: NodeView): HTMLElement[] {
  if (tables.length === 0) return [element('em', {}, ['none yet'])];
  const shown = [...tables].sort((a, b) => Number(a.state === 'sound') - Number(b.state === 'sound'));
  const cells = shown
    .slice(0, TABLES_SHOWN)
    .map(({ path, bytes, state }) =>
      element('i', { class: `table ${state}`, title: `${path}, ${bytes} bytes${TABLE_STATES[state]}` }),
    );
  const more = tables.length - cells.length;
  return more === 0 ? cells : [...cells, element('em', {}, [`+${more}`])];
}

function ailmentsOf({ isFrozen, willTear, tables, replicas }: NodeView, shards: number): string[] {
  return [
    isFrozen && 'clock frozen',
    willTear && 'next write tears',
    replicas.some(({ entries }) => entries.some(({ state }) => state === 'torn')) && 'log torn',
    tables.some(({ state }) => state === 'flipped') && 'bit flipped',
    tables.some(({ state }) => state === 'damaged') && 'table damaged',
    shards > SHARDS_MAX && `+${shards - SHARDS_MAX} shards`,
  ].filter((text) => text !== false);
}

function colour(target: HTMLElement, term: number, palette: Palette): HTMLElement {
  target.style.setProperty('--term', termColour(palette, term, 'full'));
  return target;
}
