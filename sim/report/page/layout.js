// @ts-check
/**
 * The vertical layout. Messages start and end at a lane's lifeline. Overlapping spans are stacked in rows.
 */

/**
 * @typedef {import('../record.ts').Lane} Lane
 * @typedef {import('./items.js').Item} Item
 * @typedef {{ lane: number, top: number, height: number, lifeline: number, rowsTop: number, rowHeight: number, tagLines: number }} LaneBox
 * @typedef {{ boxes: (LaneBox | null)[], height: number, rows: Int16Array }} Layout
 */

/** Heights in CSS pixels. */
export const ROLE_TOP = 7;
export const ROLE_HEIGHT = 17;
const NODE_LIFELINE = 46;
const NODE_ROWS_TOP = 58;
const NODE_ROW_HEIGHT = 11;
const NODE_HEIGHT_MIN = 70;
const WORLD_ROWS_TOP = 26;
const WORLD_ROW_HEIGHT = 14;
const CLIENT_PADDING = 6;
const CLIENT_ROW_HEIGHT = 15;
const CLIENT_ROW_HEIGHT_MIN = 6;
const CLIENT_ROWS_HEIGHT_MAX = 90;
/** The most rows for a node's overlapping syncs. Any further syncs share a row. */
const SYNC_ROWS_MAX = 3;
export const SYNC_HEIGHT = 4;
/** A lane ends with lines for the labels of its offending operations, in case those find no room beside their bars. */
export const TAG_LINE_HEIGHT = 18;
const TAG_LINES_MAX = 2;

/**
 * @param {readonly Lane[]} lanes
 * @param {readonly Item[]} items
 * @param {ReadonlySet<number>} hidden
 * @param {readonly number[]} [order] The lanes from top to bottom.
 * @returns {Layout} Its `rows` gives each item's row within its lane.
 */
export function layOut(lanes, items, hidden, order = [...lanes.keys()]) {
  const rows = new Int16Array(items.length);
  const counts = lanes.map(({ kind }, lane) => {
    const stacked = items.filter((item) => item.lane === lane && isStacked(item, kind));
    const syncs = items.filter((item) => item.lane === lane && item.className === 'sync');
    for (const sync of syncs) rows[sync.id] = 0;
    stack(syncs, rows);
    for (const sync of syncs) rows[sync.id] %= SYNC_ROWS_MAX;
    return stack(stacked, rows);
  });
  let top = 0;
  /** @type {Layout['boxes']} */
  const boxes = lanes.map(() => null);
  for (const at of order.filter((lane) => !hidden.has(lane))) {
    const box = makeBox(lanes[at], at, top, counts[at]);
    box.tagLines = Math.min(
      TAG_LINES_MAX,
      items.filter((item) => item.lane === at && isOffending(item)).length,
    );
    box.height += box.tagLines * TAG_LINE_HEIGHT;
    boxes[at] = box;
    top += box.height;
  }
  return { boxes, height: top, rows };
}

/** @param {Item} item */
export function isOffending(item) {
  return item.type === 'operation' && item.record.isOffending;
}

/**
 * Gives each item the lowest row that is free at its time.
 * @param {readonly Item[]} items Sorted by start time.
 * @param {Int16Array} rows
 * @returns {number} How many rows there are.
 */
export function stack(items, rows) {
  /** @type {number[]} */
  const ends = [];
  for (const item of items) {
    let row = ends.findIndex((end) => end <= item.fromUs);
    if (row === -1) row = ends.length;
    ends[row] = item.toUs;
    rows[item.id] = row;
  }
  return ends.length;
}

/**
 * A pause covers a node's whole lane. A client's gets a row, or its operation would hide it.
 * @param {Item} item
 * @param {Lane['kind']} lane
 */
function isStacked(item, lane) {
  if (item.type === 'operation') return true;
  return (
    item.type === 'span' && item.className === 'fault' && (item.record.kind !== 'paused' || lane === 'client')
  );
}

/**
 * @param {Lane} lane
 * @param {number} at
 * @param {number} top
 * @param {number} rows
 * @returns {LaneBox}
 */
function makeBox(lane, at, top, rows) {
  switch (lane.kind) {
    case 'world': {
      const height = WORLD_ROWS_TOP + rows * WORLD_ROW_HEIGHT + 16;
      return box(at, top, height, height - 9, WORLD_ROWS_TOP, WORLD_ROW_HEIGHT);
    }
    case 'node': {
      const height = NODE_HEIGHT_MIN + rows * NODE_ROW_HEIGHT + SYNC_ROWS_MAX * SYNC_HEIGHT;
      return box(at, top, height, NODE_LIFELINE, NODE_ROWS_TOP, NODE_ROW_HEIGHT);
    }
    case 'client': {
      const count = Math.max(1, rows);
      const fitting = Math.floor(CLIENT_ROWS_HEIGHT_MAX / count);
      const rowHeight = Math.max(CLIENT_ROW_HEIGHT_MIN, Math.min(CLIENT_ROW_HEIGHT, fitting));
      const height = 2 * CLIENT_PADDING + count * rowHeight;
      // The nodes are drawn above the clients, so a client's messages begin and end at the top of its lane.
      return box(at, top, height, CLIENT_PADDING, CLIENT_PADDING, rowHeight);
    }
  }
}

/**
 * @param {number} lane
 * @param {number} top
 * @param {number} height
 * @param {number} lifeline Measured from the top of the lane, as is `rowsTop`.
 * @param {number} rowsTop
 * @param {number} rowHeight
 * @returns {LaneBox}
 */
function box(lane, top, height, lifeline, rowsTop, rowHeight) {
  return { lane, top, height, lifeline: top + lifeline, rowsTop: top + rowsTop, rowHeight, tagLines: 0 };
}
