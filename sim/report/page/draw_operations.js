/** Draws the clients' operations as labelled bars. */
import { FONT, FONT_BOLD, fitText, textInBar, widthOf } from './draw_text.js';
import { rectOf, sceneY } from './geometry.js';
import { outcomeText } from './items.js';
import { TAG_LINE_HEIGHT } from './layout.js';

/**
 * @typedef {import('./geometry.js').Scene} Scene
 * @typedef {import('../../../src/display/page/palette.js').Palette} Palette
 * @typedef {import('./items.js').OperationItem} OperationItem
 * @typedef {{ item: OperationItem, rect: import('./geometry.js').Rect }} Bar
 */

/** The label of a narrower bar starts after it. */
const NARROW_BAR = 24;
const TAG_HEIGHT = TAG_LINE_HEIGHT - 2;
const TAG_GAP = 4;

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
  for (const [lane, bars] of Map.groupBy(unlabelled, ({ item }) => item.lane)) {
    const box = scene.layout.boxes[lane];
    if (box !== null) drawTags(context, scene, palette, box, bars);
  }
}

/**
 * Labels offending operations on the tag lines of their own lane, which fill from the right. A tag lies under its bar if it
 * can, and otherwise further left. The earliest get none if the lines are full.
 * @param {CanvasRenderingContext2D} context
 * @param {Scene} scene
 * @param {Palette} palette
 * @param {import('./layout.js').LaneBox} box
 * @param {readonly Bar[]} bars
 */
function drawTags(context, scene, palette, box, bars) {
  context.font = FONT_BOLD;
  context.fillStyle = palette.bad;
  context.strokeStyle = palette.bad;
  context.lineWidth = 1;
  const rightX = scene.width - TAG_GAP;
  const freeToX = Array.from({ length: box.tagLines }, () => rightX);
  const tags = [];
  for (const { item, rect } of bars.toSorted((a, b) => b.rect.x - a.rect.x)) {
    const label = fitText(context, labelOf(item), scene.width - scene.gutter - 4 * TAG_GAP);
    const width = widthOf(context, label) + 8;
    const barX = Math.max(rect.x, scene.gutter);
    const fits = (/** @type {number} */ endX) => endX - width >= scene.gutter;
    const under = freeToX.findIndex((endX) => fits(endX) && endX >= Math.min(barX + width, rightX));
    const line = under >= 0 ? under : freeToX.findIndex(fits);
    if (line < 0) continue;
    const x = Math.min(barX, freeToX[line] - width);
    const y = sceneY(scene, box.top + box.height - (box.tagLines - line) * TAG_LINE_HEIGHT);
    freeToX[line] = x - TAG_GAP;
    tags.push({ label, x, y });
    // The line to the bar passes behind other tags, which have the same colour.
    context.beginPath();
    context.moveTo(barX, rect.y + rect.height);
    context.lineTo(Math.min(barX, x + width), y);
    context.stroke();
    context.fillRect(x, y, width, TAG_HEIGHT);
  }
  context.fillStyle = palette.paper;
  for (const { label, x, y } of tags) context.fillText(label, x + 4, y + TAG_HEIGHT / 2 + 1);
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
