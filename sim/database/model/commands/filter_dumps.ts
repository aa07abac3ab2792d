/**
 * SCANDUMP and LOADCHUNK of both kinds of filter. A dump is a header, and then the bytes of all layers in pieces. The cursor that
 * comes with a piece is the position of its end, from 1.
 */
import type { Draws, Slots } from '../command.ts';
import { bytesOf, describe, type Expected, Matcher, matches, Refusal, textOf } from '../reply.ts';
import type { Arguments } from '../syntax.ts';

export type Layers = readonly Uint8Array[];
type Field = readonly [bytes: number, value: number];

const PIECE_BYTES = 4;

/** The cursor of each layer's first byte, and that of the end. */
export function cursorsOf(layers: Layers): number[] {
  const cursors = [1];
  for (const { length } of layers) cursors.push(cursors[cursors.length - 1] + length);
  return cursors;
}

export function dumpSlots(layersOf: (draws: Draws) => Layers): Slots {
  const cursor = (draws: Draws): number => draws.random.pick(cursorsOf(layersOf(draws)));
  return {
    cursor: (draws) => `${cursor(draws)}`,
    end: (draws) => `${cursor(draws) + PIECE_BYTES}`,
    piece: ({ random }) => textOf(Uint8Array.from({ length: PIECE_BYTES }, () => random.below(256))),
  };
}

/** The server decides where a piece ends. Null after the last one. */
export function pieceAt(layers: Layers, cursor: number): Expected | null {
  const place = placeOf(layers, cursor);
  if (place === null) return null;
  const rest = textOf(layers[place.layer].subarray(place.offset));
  return new Matcher(
    () => `the start of ${describe(rest)}, from ${cursor}`,
    (reply) => {
      const piece = Array.isArray(reply) ? `${reply[1]}` : '';
      return piece !== '' && matches([cursor + piece.length, rest.slice(0, piece.length)], reply);
    },
  );
}

/** @throws Refusal unless the piece lies within one layer. */
export function withPiece(layers: Layers, args: Arguments): Layers {
  const piece = bytesOf(args.one('piece'));
  const place = placeOf(layers, args.number('end') - piece.length);
  if (place === null || place.offset + piece.length > layers[place.layer].length) throw new Refusal('');
  const changed = layers[place.layer].slice();
  changed.set(piece, place.offset);
  return layers.with(place.layer, changed);
}

/** Little-endian integers. */
export function packed(...fields: Field[]): string {
  const whole = (value: number): string => textOf(new Uint8Array(BigInt64Array.of(BigInt(value)).buffer));
  return fields.map(([bytes, value]) => whole(value).slice(0, bytes)).join('');
}

function placeOf(layers: Layers, cursor: number): { layer: number; offset: number } | null {
  const cursors = cursorsOf(layers);
  const layer = cursors.findLastIndex((first) => first <= cursor);
  return layer < 0 || layer === layers.length ? null : { layer, offset: cursor - cursors[layer] };
}
