/** The recent past as a space-time diagram. The report's code draws it, in lower lanes. */

import type { Palette } from '../../../src/display/page/palette.js';
import { groupItems } from '../../report/page/culling.js';
import { fitCanvas } from '../../report/page/dom.js';
import { drawMarks, drawMessages, visibleMessages } from '../../report/page/draw_events.js';
import { drawFrame, drawGround, drawRoleNames, drawSpans } from '../../report/page/draw_lanes.js';
import { drawOperations } from '../../report/page/draw_operations.js';
import { AXIS_HEIGHT, hit, type Scene, sceneTime, sceneX } from '../../report/page/geometry.js';
import { buildItems, type Item } from '../../report/page/items.js';
import { isOffending, type LaneBox, type Layout, stack, TAG_LINE_HEIGHT } from '../../report/page/layout.js';
import { hideTip, showTip } from '../../report/page/tip.js';
import type { Lane, MessageRecord } from '../../report/record.ts';
import { NODES_MAX } from '../limits.ts';
import type { Recent, Session } from '../session.ts';
import { typedById } from './elements.ts';

export const STRIP_US = 1_500_000;
/** Room on the right of the present, for the labels of what has just begun. */
const AHEAD_US = 80_000;
const GUTTER = 72;
/** The height of the other lanes shrinks when there are many nodes. */
const THIN_LANE = { normal: 19, crowded: 16 };
const NODE_LIFELINE = 26;
const CLASSES_SHOWN = new Set([
  'operation',
  'role',
  'process',
  'fault',
  'vote',
  'append',
  'heartbeat',
  'forward',
]);

export class Strip {
  readonly #canvas = typedById('strip', HTMLCanvasElement);
  #scene: Scene | null = null;

  constructor(onSeek: (us: number) => void) {
    this.#canvas.addEventListener('pointermove', (event) => {
      const scene = this.#scene;
      if (scene !== null) showTip(hit(scene, event.offsetX, event.offsetY), scene.record.lanes, event);
    });
    this.#canvas.addEventListener('pointerleave', hideTip);
    this.#canvas.addEventListener('click', ({ offsetX }) => {
      if (this.#scene !== null && offsetX > GUTTER) onSeek(sceneTime(this.#scene, offsetX));
    });
  }

  draw({ cluster, nowUs }: Session, recent: Recent, palette: Palette): void {
    const { context, width, height } = fitCanvas(this.#canvas);
    const isSplit = cluster.shards > 1;
    const record = {
      ...recent,
      lanes: recent.lanes.map((lane) => (lane.kind === 'world' ? { ...lane, name: 'cut links' } : lane)),
      messages: recent.messages.filter((message) => isDrawn(message, isSplit)),
      marks: recent.marks.filter(({ lane }) => lane !== 0),
      spans: recent.spans.filter(({ kind }) => kind !== 'phase'),
      // A request that waits for its reply is not yet of unknown outcome.
      operations: recent.operations.map((one) =>
        one.outcome === 'unknown' && one.endUs === nowUs
          ? { ...one, outcome: 'ok' as const, answer: '…' }
          : one,
      ),
    };
    const items = buildItems(record);
    const scene: Scene = {
      record,
      items,
      groups: {
        message: groupItems(items, 'message'),
        span: groupItems(items, 'span'),
        mark: groupItems(items, 'mark'),
        operation: groupItems(items, 'operation'),
      },
      layout: layOut(record.lanes, items, cluster.nodes().length, height - AXIS_HEIGHT),
      mask: Uint8Array.from(items, ({ className }) => Number(CLASSES_SHOWN.has(className))),
      view: { fromUs: nowUs - STRIP_US, toUs: nowUs + AHEAD_US },
      scrollY: 0,
      width,
      height,
      gutter: GUTTER,
    };
    this.#scene = scene;
    drawGround(context, scene, palette);
    drawSpans(context, scene, palette);
    drawMessages(context, scene, palette, visibleMessages(scene).drawn);
    drawRoleNames(context, scene, palette);
    drawOperations(context, scene, palette);
    drawMarks(context, scene, palette);
    drawFrame(context, scene, palette);
    const x = Math.round(sceneX(scene, nowUs));
    context.fillStyle = palette.gutter;
    context.fillRect(x - 6, 0, width, AXIS_HEIGHT - 1);
    context.fillStyle = palette.accent;
    context.fillRect(x, 0, 1.5, height);
    if (x + 30 < width) context.fillText('now', x + 6, 11);
  }
}

/**
 * Messages in flight are on the stage. Lane 0 is the operator's. The replies to heartbeats would crowd the picture, and so
 * would the heartbeats of shards.
 */
function isDrawn({ fate, from, to, kind, isReply }: MessageRecord, isSplit: boolean): boolean {
  return fate !== 'flight' && from !== 0 && to !== 0 && !(kind === 'heartbeat' && (isReply || isSplit));
}

/** Fits the lanes into the height. Nodes that have not been added have none. */
function layOut(lanes: readonly Lane[], items: readonly Item[], nodes: number, room: number): Layout {
  const thinLanes = lanes.filter(({ kind }) => kind !== 'node').length;
  const thinHeight = nodes < NODES_MAX ? THIN_LANE.normal : THIN_LANE.crowded;
  // There is room for one line of tags at most.
  const tagged = nodes < NODES_MAX ? items.findLast(isOffending)?.lane : undefined;
  const tagsHeight = tagged === undefined ? 0 : TAG_LINE_HEIGHT;
  const nodeHeight = Math.floor((room - thinLanes * thinHeight - tagsHeight) / nodes);
  const rows = new Int16Array(items.length);
  const cuts = items.filter(({ type, lane }) => type === 'span' && lane === 0);
  const cutRows = Math.max(1, stack(cuts, rows));
  let top = 0;
  const boxes = lanes.map(({ kind, number }, lane): LaneBox | null => {
    if (kind === 'node' && number > nodes) return null;
    const height = kind === 'node' ? nodeHeight : thinHeight;
    const box = {
      lane,
      top,
      height: height + (lane === tagged ? tagsHeight : 0),
      lifeline: top + height / 2,
      rowsTop: top + 2,
      rowHeight: height - 3,
      tagLines: Number(lane === tagged),
    };
    top += box.height;
    if (kind !== 'node') return { ...box, rowHeight: box.rowHeight / (kind === 'world' ? cutRows : 1) };
    const lifeline = box.top + Math.min(height - 2, Math.max(NODE_LIFELINE, 0.78 * height));
    return { ...box, lifeline, rowsTop: top - 12, rowHeight: 13 };
  });
  return { boxes, height: top, rows };
}
