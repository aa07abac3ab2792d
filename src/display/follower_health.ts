/** Describes the standbys, change streams and undos that the nodes know of, and a standby node itself, for both consoles. */
import { followersIn, type ShownFollower } from '../base/follower_report.ts';
import type { StandbyMember } from '../base/standby_nodes.ts';
import { formatMs } from './figures.ts';

/** As in the alert rules. An idle history has a moment only every 30 s. */
const LAG_MS_MAX = 60_000;
/** A source that fails for less, as during an election, is no problem. */
const FAILING_LAG_MS = 10_000;
const NOUNS = { standby: 'standby', changes: 'change stream', undo: 'undo' } as const;

export interface FollowerHealth {
  readonly use: ShownFollower['use'];
  /** One sentence, or with a problem two: the second says what to do. */
  readonly text: string;
  readonly hasProblem: boolean;
}

/** Reads a field of one node. */
type Field = (name: string) => unknown;

/** A node that the reports do not reach has older news, or none. */
export function followerHealth(nodes: readonly Field[]): FollowerHealth[] {
  const newest = new Map<string, ShownFollower>();
  const lagOf = ({ lagMs }: ShownFollower): number => lagMs ?? Number.MAX_SAFE_INTEGER;
  const all = nodes
    .flatMap(followersIn)
    .sort((a, b) => Number(b.isSilent) - Number(a.isSilent) || lagOf(b) - lagOf(a));
  for (const one of all) newest.set(`${one.use} ${one.name}`, one);
  const followers = [...newest].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, one]) => ofFollower(one));
  return [...nodes.flatMap(ofStandby), ...followers];
}

function ofFollower({ use, name, isSilent, lagMs, percent }: ShownFollower): FollowerHealth {
  const subject = `The ${NOUNS[use]} ${name}`;
  if (isSilent) {
    const text = `${subject} has stopped reporting${lagMs === null ? '' : `, and is ${formatMs(lagMs)} behind`}. Start it, or run BACKUP FORGET ${name} if it is gone for good.`;
    return { use, text, hasProblem: true };
  }
  const progress = percent === null ? null : `${percent}% done`;
  const hasProblem = use !== 'undo' && (lagMs ?? 0) > LAG_MS_MAX;
  const text = `${subject} ${stateOf(lagMs, progress)}.${hasProblem ? ' Read its output.' : ''}`;
  return { use, text, hasProblem };
}

function ofStandby(field: Field): FollowerHealth[] {
  const [source, lag, trouble, progress] = ['source', 'lag_ms', 'trouble', 'progress']
    .map((name) => String(field(`standby_${name}`) ?? '-'))
    .map((text) => (text === '-' ? null : text));
  if (source === null) return [];
  const lagMs = lag === '-1' ? null : Number(lag);
  const subject = Number(field('nodes')) > 1 ? `Node ${field('node')} of this standby` : 'This standby';
  const state = `${subject} of ${source} ${stateOf(lagMs, progress)}.`;
  const isFailing = trouble !== null && (lagMs ?? Number.POSITIVE_INFINITY) > FAILING_LAG_MS;
  const isStale = (lagMs ?? 0) > LAG_MS_MAX;
  const advice = isFailing
    ? ` It gets nothing: ${trouble}.`
    : isStale && progress === null
      ? ' Look at its source.'
      : '';
  return [{ use: 'standby', text: state + advice, hasProblem: isFailing || isStale }];
}

/** Returns the node's problem as words that follow its name, or null if it is healthy. */
export function troubleOfStandbyNode({
  state,
  lagMs,
}: Pick<StandbyMember, 'state' | 'lagMs'>): string | null {
  if (state === 'unreachable') return 'is unreachable';
  if (state === 'member') return 'is no standby, but a member of a cluster';
  if (state === 'locked-out') return 'is locked out by the primary';
  if (state === 'stalled' && (lagMs ?? Number.POSITIVE_INFINITY) > FAILING_LAG_MS)
    return 'gets nothing from its source';
  return lagMs !== null && lagMs > LAG_MS_MAX ? `is ${formatMs(lagMs)} behind` : null;
}

function stateOf(lagMs: number | null, progress: string | null): string {
  const state = lagMs === null ? 'takes its first base' : `is ${formatMs(lagMs)} behind`;
  return progress === null ? state : `${state} (${progress})`;
}
