/** Where the nodes and clients stand on the stage, and the lines between them. */
import { FOUNDERS } from '../limits.ts';

export interface Point {
  readonly x: number;
  readonly y: number;
}

export interface Size {
  readonly width: number;
  readonly height: number;
}

/** The point is the box's centre. */
export type Box = Point & Size;

const MARGIN = 16;
const CLIENT: Size = { width: 66, height: 24 };
const CLIENT_GAP = 10;
const SCISSORS: Size = { width: 26, height: 26 };
/** Shares of a link's length, the best first. */
const SCISSORS_SHARES = [0.5, 0.4, 0.6, 0.3, 0.7, 0.2, 0.8, 0.1, 0.9];
/** On a narrower stage the nodes stand at its sides, and the clients in a row below them. */
const NARROW_WIDTH = 800;
const NARROW_MARGIN = 8;
/** Shares of the room in each direction. The founders keep their sides when others join. */
const TRIANGLE = [
  [0.5, 0],
  [0.04, 1],
  [0.96, 1],
];
const PENTAGON = [
  [0.5, 0],
  [0.2, 1],
  [0.8, 1],
  [0, 0.36],
  [1, 0.36],
];

export function nodeBox(id: number, nodes: number, card: Size, stage: Size): Box {
  const [across, down] = (nodes > FOUNDERS ? PENTAGON : TRIANGLE)[id - 1];
  const hasSingularPaths = stage.width < NARROW_WIDTH;
  const side = hasSingularPaths ? NARROW_MARGIN : MARGIN;
  const share = hasSingularPaths ? Math.round(2 * across) / 2 : across;
  const height = stage.height - (hasSingularPaths ? CLIENT.height + MARGIN : 0);
  return {
    x: side + card.width / 2 + share * (stage.width - card.width - 2 * side),
    y:
      MARGIN +
      card.height / 2 +
      (hasSingularPaths && id > FOUNDERS ? 0.5 : down) * (height - card.height - 2 * MARGIN),
    ...card,
  };
}

/** The three clients stand inside the triangle. A pentagon is full of links, so they move to a corner. */
export function clientBox(client: number, nodes: number, stage: Size): Box {
  const pitch = CLIENT.width + CLIENT_GAP;
  const x = stage.width / 2 + (client - 2) * pitch;
  if (stage.width < NARROW_WIDTH)
    return { x, y: stage.height - NARROW_MARGIN - CLIENT.height / 2, ...CLIENT };
  if (nodes <= FOUNDERS) return { x, y: 0.62 * stage.height, ...CLIENT };
  return { x: MARGIN + CLIENT.width / 2 + (client - 1) * pitch, y: MARGIN + CLIENT.height / 2, ...CLIENT };
}

/** The free place on a link that is nearest to its middle. */
export function scissorsBox(from: Box, to: Box, taken: readonly Box[]): Box {
  const places = SCISSORS_SHARES.map((share) => ({ ...between(from, to, share), ...SCISSORS }));
  return places.find((place) => !taken.some((box) => overlap(place, box))) ?? places[0];
}

export function overlap(a: Box, b: Box): boolean {
  return 2 * Math.abs(a.x - b.x) < a.width + b.width && 2 * Math.abs(a.y - b.y) < a.height + b.height;
}

/** The point at this share of the way from the edge of one box to the edge of the other. */
export function between(from: Box, to: Box, share: number): Point {
  const [start, end] = [edge(from, to), edge(to, from)];
  return { x: start.x + share * (end.x - start.x), y: start.y + share * (end.y - start.y) };
}

function edge(box: Box, towards: Point): Point {
  const [dx, dy] = [towards.x - box.x, towards.y - box.y];
  const share = Math.min(box.width / 2 / Math.abs(dx), box.height / 2 / Math.abs(dy));
  return { x: box.x + share * dx, y: box.y + share * dy };
}
