/** Draws the messages in flight on the stage, in the report's colours. Those that carry something have a label. */

import type { Palette } from '../../../src/display/page/palette.js';
import { prefersStillness } from '../../../src/display/page/theme.js';
import { arrowText } from '../../report/page/draw_events.js';
import { FONT_BOLD, widthOf } from '../../report/page/draw_text.js';
import type { MessageRecord } from '../../report/record.ts';
import { LATENCY_US } from '../world_options.ts';
import { type Box, between, overlap, type Point } from './places.ts';

export interface FlightScene {
  readonly nowUs: number;
  readonly messages: readonly MessageRecord[];
  /** By lane. */
  readonly boxes: ReadonlyMap<number, Box>;
  readonly isCut: (from: number, to: number) => boolean;
}

/** On a cut link, a message gets this far and fades. */
const BLOCKED_SHARE = 0.42;
/** Each direction keeps to its own side of a link. */
const SIDE = 9;
const LABEL_HEIGHT = 17;

export function drawFlights(context: CanvasRenderingContext2D, scene: FlightScene, palette: Palette): void {
  const isStill = prefersStillness();
  const inFlight = scene.messages.filter(({ fate, kind }) => fate === 'flight' && kind !== 'control');
  const labels: Box[] = [];
  context.font = FONT_BOLD;
  context.textAlign = 'center';
  context.textBaseline = 'middle';
  for (const message of inFlight.sort((a, b) => Number(isLabelled(a)) - Number(isLabelled(b)))) {
    const [from, to] = [scene.boxes.get(message.from), scene.boxes.get(message.to)];
    const age = (scene.nowUs - message.sentUs) / LATENCY_US.max;
    if (from === undefined || to === undefined || age > 1) continue;
    const isBlocked = scene.isCut(message.from, message.to);
    const share = Math.min(isStill ? 0.3 : age, isBlocked ? BLOCKED_SHARE : 1);
    const point = beside(between(from, to, share), from, to);
    context.globalAlpha = isBlocked && !isStill ? Math.min(1, (1 - age) / (1 - BLOCKED_SHARE)) : 1;
    const text = isLabelled(message) ? labelOf(message) : '';
    const box = { ...point, width: widthOf(context, text) + 14, height: LABEL_HEIGHT };
    const hasRoom = text !== '' && !labels.some((other) => overlap(box, other));
    if (hasRoom) labels.push(box);
    else drawShape(context, { ...point, width: 9, height: 9 }, '', message, palette);
    if (hasRoom) drawShape(context, box, text, message, palette);
  }
  context.globalAlpha = 1;
}

function isLabelled({ kind }: MessageRecord): boolean {
  return kind !== 'heartbeat';
}

function labelOf(message: MessageRecord): string {
  const { kind, name, text, isReply } = message;
  if (kind === 'client') return arrowText(message);
  if (kind === 'vote' && isReply)
    return `${name.replace('-reply', '')}: ${text.endsWith('granted') ? 'yes' : 'no'}`;
  if (name.endsWith('vote')) return `${name}?`;
  return name.startsWith('range-') ? (isReply ? 'the keys' : 'send me these keys') : name;
}

function drawShape(
  context: CanvasRenderingContext2D,
  { x, y, width, height }: Box,
  text: string,
  { kind, isReply }: MessageRecord,
  palette: Palette,
): void {
  const colour = palette.kinds[kind];
  context.beginPath();
  context.roundRect(x - width / 2, y - height / 2, width, height, height / 2);
  context.fillStyle = isReply ? palette.paper : colour;
  context.fill();
  context.strokeStyle = colour;
  context.lineWidth = 1.5;
  context.stroke();
  context.fillStyle = isReply ? colour : palette.paper;
  context.fillText(text, x, y + 0.5);
}

function beside({ x, y }: Point, from: Point, to: Point): Point {
  const length = Math.hypot(to.x - from.x, to.y - from.y);
  return { x: x - (SIDE * (to.y - from.y)) / length, y: y + (SIDE * (to.x - from.x)) / length };
}
