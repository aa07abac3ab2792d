/**
 * Places as scores of a sorted set, as Redis stores them: 26 bits of the longitude and 26 of the latitude, interleaved. So the places
 * of a cell of any size have a range of scores.
 */

import { arcSine, cosine, sine } from './trigonometry.ts';

export interface Position {
  readonly longitude: number;
  readonly latitude: number;
}

export const LONGITUDE_MAX = 180;
/** The edge of the web Mercator map. */
export const LATITUDE_MAX = 85.05112878;
export const EARTH_RADIUS_METERS = 6372797.560856;
export const RADIANS = Math.PI / 180;
export const BITS = 26;
const CELLS = 1 << BITS;
const HALF_BITS = BITS / 2;
const ALPHABET = '0123456789bcdefghjkmnpqrstuvwxyz';

/** The eastern and the northern edge belong to the last cells. */
export function scoreOf({ longitude, latitude }: Position, latitudeMax = LATITUDE_MAX): number {
  return interleave(cellOf(longitude, LONGITUDE_MAX, BITS), cellOf(latitude, latitudeMax, BITS));
}

/** The number of the cell among 2^bits that span the coordinates from `-max` to `max`. */
export function cellOf(coordinate: number, max: number, bits: number): number {
  return Math.min(Math.floor(((coordinate + max) / (2 * max)) * CELLS), CELLS - 1) >> (BITS - bits);
}

export function interleave(column: number, row: number): number {
  const half = (shift: number): number => 2 * spread(column >> shift) + spread(row >> shift);
  return half(HALF_BITS) * CELLS + half(0);
}

/** The middle of the score's cell. A score that is no place counts as the nearest that is one. */
export function positionOf(score: number): Position {
  const whole = Math.floor(Math.max(0, Math.min(score, CELLS * CELLS - 1)));
  const [high, low] = [Math.floor(whole / CELLS), whole % CELLS];
  const middle = (shift: number, max: number): number => {
    const cell = (gather(high >> shift) << HALF_BITS) | gather(low >> shift);
    return (-max + (cell / CELLS) * (2 * max) + (-max + ((cell + 1) / CELLS) * (2 * max))) / 2;
  };
  return { longitude: middle(1, LONGITUDE_MAX), latitude: middle(0, LATITUDE_MAX) };
}

/** The standard geohash, which spans all latitudes. Its eleventh character has no bits. */
export function geohashOf(score: number): string {
  const digits = Math.floor(scoreOf(positionOf(score), 90) / 4)
    .toString(32)
    .padStart(10, '0');
  return `${digits.replace(/./g, (digit) => ALPHABET[Number.parseInt(digit, 32)])}0`;
}

/** In meters, by the haversine formula. */
export function distanceOf(from: Position, to: Position): number {
  const [first, second] = [from.latitude * RADIANS, to.latitude * RADIANS];
  const across = sine((to.longitude * RADIANS - from.longitude * RADIANS) / 2);
  if (across === 0) return EARTH_RADIUS_METERS * Math.abs(second - first);
  const along = sine((second - first) / 2);
  const square = along * along + cosine(first) * cosine(second) * across * across;
  return 2 * EARTH_RADIUS_METERS * arcSine(Math.sqrt(Math.min(1, square)));
}

/** Moves the lowest 13 bits to the even positions. */
function spread(bits: number): number {
  let spaced = 0;
  for (let at = 0; at < HALF_BITS; at++) spaced |= ((bits >> at) & 1) << (2 * at);
  return spaced;
}

function gather(spaced: number): number {
  let bits = 0;
  for (let at = 0; at < HALF_BITS; at++) bits |= ((spaced >> (2 * at)) & 1) << at;
  return bits;
}
