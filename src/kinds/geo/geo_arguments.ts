/** Parses positions, units, and the options of the commands that search an area. The error messages are Redis'. */

import {
  checkKeys,
  type Invalid,
  invalid,
  isInvalid,
  NOT_AN_INTEGER,
  printable,
} from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext } from '../../protocol/command.ts';
import { checkMembers, parseDouble, parseIndex, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import type { Shape } from './area.ts';
import { LATITUDE_MAX, LONGITUDE_MAX, type Position } from './geohash.ts';
import type { Extra, Middle, Search } from './search.ts';

const UNITS: ReadonlyMap<string, number> = new Map(
  Object.entries({ m: 1, km: 1000, ft: 0.3048, mi: 1609.34 }),
);
const EXTRAS: ReadonlyMap<string, Extra> = new Map([
  ['WITHDIST', 'distance'],
  ['WITHHASH', 'score'],
  ['WITHCOORD', 'position'],
]);

/** What the words have said so far. */
interface Options {
  middle?: Middle;
  size?: { readonly shape: Shape; readonly unitMeters: number };
  order: Search['order'];
  count: number | null;
  isAny: boolean;
  readonly extras: Set<Extra>;
  destination?: Uint8Array;
  stored: 'scores' | 'distances';
}

export function parsePosition(first: Uint8Array, second: Uint8Array): Position | Invalid {
  const [longitude, latitude] = [parseDouble(first), parseDouble(second)];
  if (longitude === null || latitude === null) return invalid('value is not a valid float');
  if (Math.abs(longitude) <= LONGITUDE_MAX && Math.abs(latitude) <= LATITUDE_MAX)
    return { longitude, latitude };
  return invalid(`invalid longitude,latitude pair ${longitude.toFixed(6)},${latitude.toFixed(6)}`);
}

/** The meters of the unit. */
export function parseUnit(word: Uint8Array): number | Invalid {
  return (
    UNITS.get(printable(word).toLowerCase()) ?? invalid('unsupported unit provided. please use M, KM, FT, MI')
  );
}

export function parseSearch(
  args: readonly Uint8Array[],
  context: CommandContext,
  verb: string,
): ClientCommand {
  const options: Options = { order: 'none', count: null, isAny: false, extras: new Set(), stored: 'scores' };
  const words = args.toReversed();
  const take = (count: number): Uint8Array[] => words.splice(-count).reverse();
  if (verb === 'GEOSEARCHSTORE') [options.destination] = take(1);
  const [key] = take(1);
  let refusal: Invalid | null = null;
  if (verb.startsWith('GEORADIUS'))
    refusal = setMiddle(options, take(verb.includes('MEMBER') ? 1 : 2)) ?? setSize(options, take(2));
  while (refusal === null && words.length > 0) {
    const option = printable(take(1)[0]).toUpperCase();
    const count = argumentsOf(option, verb);
    refusal =
      count === null || count > words.length
        ? SYNTAX_ERROR
        : setOption(options, option, count > 0 ? take(count) : []);
  }
  return refusal ?? commandOf(options, key, context, verb);
}

/** How many words follow the option. Null if the command lacks it. */
function argumentsOf(option: string, verb: string): number | null {
  if (EXTRAS.has(option) || ['ANY', 'ASC', 'DESC'].includes(option)) return 0;
  if (option === 'COUNT') return 1;
  if (verb.startsWith('GEORADIUS')) return /^STORE(DIST)?$/.test(option) && !verb.endsWith('_RO') ? 1 : null;
  if (option === 'STOREDIST') return verb === 'GEOSEARCHSTORE' ? 0 : null;
  return option === 'FROMMEMBER'
    ? 1
    : option === 'BYBOX'
      ? 3
      : ['FROMLONLAT', 'BYRADIUS'].includes(option)
        ? 2
        : null;
}

function setOption(options: Options, option: string, words: readonly Uint8Array[]): Invalid | null {
  const extra = EXTRAS.get(option);
  if (option.startsWith('FROM')) return setMiddle(options, words);
  if (option.startsWith('BY')) return setSize(options, words);
  if (extra !== undefined) options.extras.add(extra);
  else if (option === 'ANY') options.isAny = true;
  else if (option === 'COUNT') {
    options.count = parseIndex(words[0]);
    if (options.count === null) return NOT_AN_INTEGER;
    if (options.count <= 0) return invalid('COUNT must be > 0');
  } else if (option.startsWith('STORE')) {
    options.stored = option === 'STORE' ? 'scores' : 'distances';
    options.destination = words[0] ?? options.destination;
  } else options.order = option === 'ASC' ? 'ascending' : 'descending';
  return null;
}

/** @param words A member, or a longitude and a latitude. */
function setMiddle(options: Options, [first, second]: readonly Uint8Array[]): Invalid | null {
  const type = second === undefined ? 'member' : 'position';
  if (options.middle !== undefined && options.middle.type !== type) return SYNTAX_ERROR;
  const position = type === 'member' ? checkMembers([first]) : parsePosition(first, second);
  if (position !== null && isInvalid(position)) return position;
  options.middle = position === null ? { type: 'member', member: first } : { type: 'position', ...position };
  return null;
}

/** @param words A radius, or a width and a height, and then the unit. */
function setSize(options: Options, words: readonly Uint8Array[]): Invalid | null {
  const names = words.length === 2 ? ['radius'] : ['width', 'height'];
  if (options.size !== undefined && (options.size.shape.type === 'circle') !== (names.length === 1))
    return SYNTAX_ERROR;
  const lengths = names.map((_name, at) => parseDouble(words[at]) ?? Number.NaN);
  if (lengths.some(Number.isNaN)) return invalid(`need numeric ${names[lengths.findIndex(Number.isNaN)]}`);
  if (lengths.some((length) => length < 0))
    return invalid(`${names.toReversed().join(' or ')} cannot be negative`);
  const unitMeters = parseUnit(words[names.length]);
  if (typeof unitMeters !== 'number') return unitMeters;
  const [width, height] = lengths.map((length) => length * unitMeters);
  options.size = {
    unitMeters,
    shape: names.length === 1 ? { type: 'circle', radius: width } : { type: 'box', width, height },
  };
  return null;
}

function commandOf(options: Options, key: Uint8Array, context: CommandContext, verb: string): ClientCommand {
  const { middle, size, count, isAny, extras, destination, stored } = options;
  if (destination !== undefined && extras.size > 0)
    return invalid(
      `${verb === 'GEOSEARCHSTORE' ? verb : 'STORE option in GEORADIUS'} is not compatible with WITHDIST, WITHHASH and WITHCOORD options`,
    );
  if (middle === undefined)
    return invalid(`exactly one of FROMMEMBER or FROMLONLAT can be specified for ${verb}`);
  if (size === undefined) return invalid(`exactly one of BYRADIUS and BYBOX can be specified for ${verb}`);
  if (isAny && count === null) return invalid('the ANY argument requires COUNT argument');
  const order = options.order === 'none' && count !== null && !isAny ? 'ascending' : options.order;
  const search = { bucket: context.bucket, middle, ...size, order, count, isAny };
  if (destination === undefined)
    return checkKeys([key], context) ?? ask({ type: 'geo-search', key, ...search, extras: [...extras] });
  const keys = [destination, key];
  const isRadius = verb !== 'GEOSEARCHSTORE';
  return (
    checkKeys(keys, context) ??
    ask({ type: 'geo-store', keys, ...search, stored, ...(isRadius && { isRadius }) })
  );
}
