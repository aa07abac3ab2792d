/** Places in sorted sets. A search looks at every member. Distances and positions are compared up to rounding. */
import { type Draws, type Family, read, write } from '../command.ts';
import type { Database } from '../database.ts';
import { describe, type Expected, Matcher, matches, Refusal, type Reply, UNPARSABLE } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import { TRANSFERS } from './keys.ts';
import { MEMBER_SLOTS } from './members.ts';
import { saveEntries } from './sorted_sets.ts';

type Position = readonly [longitude: number, latitude: number];

interface Hit {
  readonly member: string;
  readonly score: number;
  /** In the unit of the command. */
  readonly distance: number;
}

const EDGES: Position = [180, 85.05112878];
const EARTH_METERS = 6372797.560856;
const METERS: Readonly<Record<string, number>> = { M: 1, KM: 1000, FT: 0.3048, MI: 1609.34 };
const UNIT = '(M|KM|KM|KM|FT|MI)';
const POSITION = 'longitude latitude';
const AREA = `(FROMMEMBER member|FROMLONLAT ${POSITION}) (BYRADIUS radius:length|BYBOX width:length height:length) ${UNIT}`;
const SHOWN = '[ASC|DESC] [COUNT count [ANY]] [WITHDIST] [WITHHASH] [WITHCOORD]';
const AROUND = `radius:length ${UNIT}`;

export const GEO: Family = {
  name: 'geo',
  type: 'zset',
  isIsolated: true,
  slots: {
    ...MEMBER_SLOTS,
    longitude: (draws) => drawNear(draws, [13, 13, -179.9, 179.9], 180),
    latitude: (draws) => drawNear(draws, [0, 52, 52, 84.9], 85),
    length: ({ random }) => `${random.between(1, random.pick([30, 3000, 3_000_000])) + 0.37}`,
  },
  commands: [
    write(`GEOADD key [NX|XX] [CH] (${POSITION} member)...`, add),
    read('GEOPOS key member...', (args, db) =>
      scoresOf(args, db).map((score) => (score === undefined ? null : shownPosition(score))),
    ),
    read('GEOHASH key member...', (args, db) =>
      scoresOf(args, db).map((score) => (score === undefined ? null : geohashOf(score))),
    ),
    read(`GEODIST key member member [${UNIT}]`, (args, db) => {
      const [from, to] = scoresOf(args, db);
      return from === undefined || to === undefined
        ? null
        : near(metersBetween(positionOf(from), positionOf(to)) / unitOf(args), 1e-4);
    }),
    read(`GEOSEARCH key ${AREA} ${SHOWN}`, answer),
    read(`(GEORADIUS_RO key ${POSITION}|GEORADIUSBYMEMBER_RO key member) ${AROUND} ${SHOWN}`, answer),
    write(`GEOSEARCHSTORE destination key ${AREA} [COUNT count]`, store),
    write(`(GEORADIUS key ${POSITION}|GEORADIUSBYMEMBER key member) ${AROUND} STORE destination`, store),
    ...TRANSFERS,
  ],
};

function drawNear({ random }: Draws, middles: readonly number[], edge: number): string {
  const drawn = random.pick(middles) + (random.between(-1e6, 1e6) / 1e6) * random.pick([0.001, 0.1, 0.1, 20]);
  return Math.max(-edge + 1e-4, Math.min(drawn, edge - 1e-4)).toFixed(7);
}

function placesOf(args: Arguments, db: Database): ReadonlyMap<string, number> {
  return db.get(args.one('key'), 'zset') ?? new Map();
}

function scoresOf(args: Arguments, db: Database): (number | undefined)[] {
  return args.all('member').map((member) => placesOf(args, db).get(member));
}

function unitOf(args: Arguments): number {
  return METERS[Object.keys(METERS).find((unit) => args.has(unit)) ?? 'M'];
}

function add(args: Arguments, db: Database): number {
  const places = new Map(placesOf(args, db));
  const [sizeBefore, longitudes, latitudes] = [places.size, args.all('longitude'), args.all('latitude')];
  let changed = 0;
  for (const [at, member] of args.all('member').entries()) {
    const score = Number.parseInt(bitsOf([Number(longitudes[at]), Number(latitudes[at])], EDGES), 2);
    if (args.has(places.has(member) ? 'NX' : 'XX') || places.get(member) === score) continue;
    places.set(member, score);
    changed++;
  }
  if (changed > 0) saveEntries(db, args.one('key'), [...places]);
  return args.has('CH') ? changed : places.size - sizeBefore;
}

/** 26 bits of each coordinate, alternating. */
function bitsOf(position: Position, edges: Position): string {
  const [column, row] = position.map((coordinate, at) =>
    Math.min(Math.floor(((coordinate + edges[at]) / (2 * edges[at])) * 2 ** 26), 2 ** 26 - 1)
      .toString(2)
      .padStart(26, '0'),
  );
  return column.replace(/./g, (bit, at) => bit + row[at]);
}

function positionOf(score: number): Position {
  const bits = score.toString(2).padStart(52, '0');
  const middle = (at: 0 | 1): number =>
    ((Number.parseInt(bits.replace(/(.)(.)/g, `$${at + 1}`), 2) + 0.5) / 2 ** 25 - 1) * EDGES[at];
  return [middle(0), middle(1)];
}

function geohashOf(score: number): string {
  const bits = `${bitsOf(positionOf(score), [180, 90]).slice(0, 50)}00000`;
  return bits.replace(/.{5}/g, (five) => '0123456789bcdefghjkmnpqrstuvwxyz'[Number.parseInt(five, 2)]);
}

export function metersBetween(from: Position, to: Position): number {
  const [x1, y1, x2, y2] = [...from, ...to].map((degrees) => (degrees * Math.PI) / 180);
  const square = Math.sin((y2 - y1) / 2) ** 2 + Math.cos(y1) * Math.cos(y2) * Math.sin((x2 - x1) / 2) ** 2;
  return 2 * EARTH_METERS * Math.asin(Math.sqrt(square));
}

function near(value: number, tolerance: number): Matcher {
  return new Matcher(
    () => `about ${value}`,
    (reply) => typeof reply === 'string' && Math.abs(Number(reply) - value) <= tolerance,
  );
}

function shownPosition(score: number): Expected {
  return positionOf(score).map((coordinate) => near(coordinate, 1e-10));
}

/** All members in the area, the nearest first. */
function hitsOf(args: Arguments, db: Database): Hit[] {
  const places = placesOf(args, db);
  if (places.size === 0) return [];
  const [own] = scoresOf(args, db);
  if (args.has('member') && own === undefined) throw new Refusal('could not decode');
  const middle: Position =
    own === undefined ? [args.number('longitude'), args.number('latitude')] : positionOf(own);
  const apart = (from: Position, to: Position): number => metersBetween(from, to) / unitOf(args);
  const hits = [...places].flatMap(([member, score]) => {
    const position = positionOf(score);
    const [corner, distance]: [Position, number] = [[middle[0], position[1]], apart(middle, position)];
    const isInside = args.has('radius')
      ? distance <= args.number('radius')
      : 2 * apart(corner, position) <= args.number('width') &&
        2 * apart(corner, middle) <= args.number('height');
    return isInside ? [{ member, score, distance }] : [];
  });
  return hits.sort((one, other) => one.distance - other.distance);
}

function answer(args: Arguments, db: Database): Expected {
  const hits = hitsOf(args, db);
  const length = Math.min(hits.length, args.number('count', hits.length));
  const isNearest = args.has('count') && !args.has('ANY');
  const sign = args.has('DESC') ? -1 : Number(args.has('ASC') || isNearest);
  const shown = hits.map((hit) => shownHit(hit, args));
  const test = (reply: Reply): boolean => {
    if (!Array.isArray(reply) || reply.length !== length) return false;
    const found = new Set(reply.map((item) => hits[shown.findIndex((one) => matches(one, item))]));
    if (found.size < length || [...found].includes(undefined as never)) return false;
    const ranks = [...found].map(({ distance }) => sign * distance);
    const others = hits.filter((hit) => isNearest && !found.has(hit)).map(({ distance }) => sign * distance);
    const isBefore = (rank: number, other: number): boolean => rank <= other + 1e-6;
    return ranks.every((rank, at) => [...ranks.slice(at), ...others].every((other) => isBefore(rank, other)));
  };
  return length === 0 ? [] : new Matcher(() => `${length} of ${describe(shown)}`, test);
}

function shownHit({ member, score, distance }: Hit, args: Arguments): Expected {
  const extras = [
    ...(args.has('WITHDIST') ? [near(distance, 1e-4)] : []),
    ...(args.has('WITHHASH') ? [score] : []),
    ...(args.has('WITHCOORD') ? [shownPosition(score)] : []),
  ];
  return extras.length === 0 ? member : [member, ...extras];
}

function store(args: Arguments, db: Database): number {
  const hits = hitsOf(args, db);
  const count = args.number('count', hits.length);
  // Either of two equally near places may be stored, so such a command is not sent.
  if (count < hits.length && hits[count].distance - hits[count - 1].distance < 1e-6) throw UNPARSABLE;
  return saveEntries(
    db,
    args.one('destination'),
    hits.slice(0, count).map(({ member, score }) => [member, score]),
    null,
  );
}
