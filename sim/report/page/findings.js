// @ts-check
/** Chooses the initial view and selection: the evidence of a failed check, if there is any. */
import { isFinding } from './filter.js';
import { viewAround, wholeRun } from './viewport.js';

/**
 * @typedef {import('../record.ts').RunRecord} RunRecord
 * @typedef {import('./items.js').Item} Item
 */

/** The time shown before a failure that has no offending operation. */
const BEFORE_FAILURE_US = 400_000;
const FINDINGS_IN_VIEW = 4;
/** In a wider view, the arrows have no room for their labels. */
const STORY_REACH_US = 100_000;
const STORY_MARGIN_US = 10_000;
/** Room for the label of the last operation, as a share of the view. */
const LABEL_SHARE = 0.2;

/**
 * Shows the offending operations, or else the story around its first fault, or else the end of a failed run, or else the whole run.
 * @param {RunRecord} record
 * @param {readonly Item[]} items
 */
export function firstView(record, items) {
  const { endUs, check } = record.header;
  const last = lastFinding(items);
  if (last !== null) {
    // Showing all of them could zoom out too far to read any.
    const latest = items
      .filter((item) => item.type === 'operation' && isFinding(item) && item.record.outcome === 'ok')
      .sort((a, b) => a.toUs - b.toUs)
      .slice(-FINDINGS_IN_VIEW);
    const firstUs = Math.min(last.fromUs, ...latest.map(({ fromUs }) => fromUs));
    return viewAround(firstUs, last.toUs + LABEL_SHARE * (last.toUs - firstUs), endUs);
  }
  const told = (record.header.story ?? []).flatMap(({ atUs, kind }) =>
    atUs === null || kind === 'failure' ? [] : [{ atUs, kind }],
  );
  const middle = told.find(({ kind }) => kind === 'fault') ?? told[0];
  if (middle !== undefined) {
    const near = told.map(({ atUs }) => atUs).filter((us) => Math.abs(us - middle.atUs) <= STORY_REACH_US);
    return viewAround(Math.min(...near) - STORY_MARGIN_US, Math.max(...near) + STORY_MARGIN_US, endUs);
  }
  return check === null ? wholeRun(endUs) : viewAround(endUs - BEFORE_FAILURE_US, endUs, endUs);
}

/**
 * The lanes from top to bottom. The node at fault is the last node, below its leader, and the clients of the evidence come
 * right after it. A window has room for only a few lanes, and so shows these together.
 * @param {RunRecord} record
 * @param {readonly Item[]} items
 */
export function laneOrder({ lanes, spans, operations, header }, items) {
  const last = lastFinding(items);
  if (last === null) return [...lanes.keys()];
  const leader = spans.findLast(
    ({ kind, fromUs, toUs }) => kind === 'leader' && fromUs <= last.toUs && last.toUs <= toUs,
  );
  const clients = operations.filter(({ isOffending }) => isOffending).map(({ lane }) => lane);
  const near = [...new Set([last.lane, ...clients])];
  if (header.suspect !== undefined) near.unshift(header.suspect);
  if (leader !== undefined && !near.includes(leader.lane)) near.unshift(leader.lane);
  const others = [...lanes.keys()].filter((lane) => !near.includes(lane));
  const above = others.filter((lane) => lanes[lane].kind !== 'client');
  return [...above, ...near, ...others.filter((lane) => !above.includes(lane))];
}

/**
 * The offending operation that was answered last. It completes the contradiction.
 * @param {readonly Item[]} items
 * @returns {Item | null}
 */
export function lastFinding(items) {
  /** @type {Item | null} */
  let last = null;
  for (const item of items) {
    if (item.type !== 'operation' || !isFinding(item) || item.record.outcome !== 'ok') continue;
    if (last === null || item.toUs > last.toUs) last = item;
  }
  return last;
}

/**
 * The position of the first line that is not before a time.
 * @param {readonly { atUs: number }[]} lines
 * @param {number} us
 */
export function firstLineAt(lines, us) {
  let low = 0;
  let high = lines.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (lines[middle].atUs < us) low = middle + 1;
    else high = middle;
  }
  return low;
}
