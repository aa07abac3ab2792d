/** Draws the clients' operations as labelled bars. */
import { FONT, FONT_BOLD, textInBar, widthOf } from './draw_text.js';
import { rectOf } from './geometry.js';
import { outcomeText } from './items.js';

/**
 * @typedef {import('./geometry.js').Scene} Scene
 * @typedef {import('../../../src/display/page/palette.js').Palette} Palette
 * @typedef {import('./items.js').OperationItem} OperationItem
 * @typedef {{ item: OperationItem, rect: import('./geometry.js').Rect }} Bar
 */

/** The label of a narrower bar starts after it. */
const NARROW_BAR = 24;
const TAG_HEIGHT = 16;
/** More would hide the diagram. */
const TAGS_MAX = 5;

/**
 * @param {CanvasRenderingContext2D} context
 * @param {Scene} scene
 * @param {Palette} palette
 */
export function drawOperations(context, scene, palette) {
  const { items, index } = scene.groups.operation;
  context.textBaseline = 'middle';
  /** @type {OperationItem[]} */
  const visible = [];
  index.query(scene.view.fromUs, scene.view.toUs, (at) => {
    const item = items[at];
    if (item.type === 'operation' && scene.mask[item.id] === 1) visible.push(item);
  });
  /** @type {Map<number, Bar[]>} By the y position of their row. */
  const rows = new Map();
  for (const item of visible) {
    const rect = rectOf(scene, item);
    if (rect === null) continue;
    drawOperation(context, palette, item, rect);
    const row = rows.get(rect.y) ?? [];
    row.push({ item, rect });
    rows.set(rect.y, row);
  }
  const unlabelled = [...rows.values()].flatMap((row) => labelOperations(context, scene, palette, row));
  drawTags(context, scene, palette, unlabelled.sort((a, b) => a.rect.x - b.rect.x).slice(-TAGS_MAX));
}

/**
 * Labels offending operations below their bars, or above near the lower edge, each on a line where it covers no other tag.
 * @param {CanvasRenderingContext2D} context
 * @param {Scene} scene
 * @param {Palette} palette
 * @param {readonly Bar[]} bars
 */
function drawTags(context, scene, palette, bars) {
  context.font = FONT_BOLD;
  /** @type {Bar['rect'][]} */
  const tags = [];
  for (const { item, rect } of bars) {
    const label = labelOf(item);
    const width = widthOf(context, label) + 8;
    const x = Math.max(scene.gutter, Math.min(rect.x, scene.width - width - 8));
    const isLow = rect.y < scene.height && rect.y + rect.height + 3 * TAG_HEIGHT > scene.height;
    const tag = {
      x,
      y: isLow ? rect.y - TAG_HEIGHT - 5 : rect.y + rect.height + 5,
      width,
      height: TAG_HEIGHT,
    };
    const covers = (/** @type {Bar['rect']} */ other) =>
      other.x < x + width && x < other.x + other.width && Math.abs(other.y - tag.y) <= TAG_HEIGHT;
    while (tags.some(covers)) tag.y += (isLow ? -1 : 1) * (TAG_HEIGHT + 2);
    tags.push(tag);
    context.fillStyle = palette.bad;
    // The line to the bar passes behind earlier tags, which have the same colour.
    context.fillRect(Math.max(rect.x, scene.gutter), rect.y, 1, tag.y - rect.y);
    context.fillRect(x, tag.y, width, TAG_HEIGHT);
  }
  context.fillStyle = palette.paper;
  for (const [at, { x, y }] of tags.entries())
    context.fillText(labelOf(bars[at].item), x + 4, y + TAG_HEIGHT / 2 + 1);
}

/** @param {OperationItem} item */
function labelOf({ record }) {
  const outcome = outcomeText(record);
  return record.isWrite && outcome === 'OK' ? record.text : `${record.text} → ${outcome}`;
}

/**
 * A label that is too long for its bar reaches out to the right if there is room. That of an offending operation may also
 * stand on its left.
 * @param {CanvasRenderingContext2D} context
 * @param {Scene} scene
 * @param {Palette} palette
 * @param {readonly Bar[]} row
 * @returns {Bar[]} The offending operations whose labels found no room.
 */
function labelOperations(context, scene, palette, row) {
  if (row[0].rect.height < 9) return row.filter(({ item }) => item.record.isOffending);
  const unlabelled = [];
  let takenToX = scene.gutter;
  context.fillStyle = palette.ink;
  for (const [at, { item, rect }] of row.entries()) {
    const { isOffending } = item.record;
    const label = labelOf(item);
    context.font = isOffending ? FONT_BOLD : FONT;
    const width = widthOf(context, label) + 8;
    const startX = rect.width < NARROW_BAR ? rect.x + rect.width : rect.x;
    let place = rect;
    if (width > rect.width && rect.x >= scene.gutter) {
      if (startX + width < (row[at + 1]?.rect.x ?? scene.width)) place = { ...rect, x: startX, width };
      else if (isOffending && rect.x - width > takenToX) place = { ...rect, x: rect.x - width, width };
    }
    if (isOffending && width > place.width) unlabelled.push({ item, rect });
    else textInBar(context, label, place, scene.gutter, scene.width);
    takenToX = Math.max(rect.x + rect.width, place.x + place.width);
  }
  return unlabelled;
}

/**
 * @param {CanvasRenderingContext2D} context
 * @param {Palette} palette
 * @param {OperationItem} item
 * @param {Bar['rect']} rect
 */
function drawOperation(context, palette, item, rect) {
  const { outcome, isWrite, isOffending } = item.record;
  const { operations } = palette;
  const isOpen = outcome === 'unknown';
  context.fillStyle =
    outcome === 'refused'
      ? operations.refused
      : isOpen
        ? operations.unknown
        : isWrite
          ? operations.write
          : operations.read;
  context.fillRect(rect.x, rect.y, rect.width, rect.height);
  if (isOpen) {
    // A dashed line shows that the operation may take effect at any later time. It runs below the label.
    context.strokeStyle = operations.unknown;
    context.setLineDash([2, 3]);
    context.lineWidth = 2;
    context.beginPath();
    context.moveTo(rect.x + rect.width, rect.y + rect.height - 1);
    context.lineTo(rect.x + rect.width + 26, rect.y + rect.height - 1);
    context.stroke();
    context.setLineDash([]);
  }
  if (isOffending) {
    context.strokeStyle = palette.bad;
    context.lineWidth = 2;
    context.strokeRect(rect.x - 1, rect.y - 1, rect.width + 2, rect.height + 2);
  }
}
