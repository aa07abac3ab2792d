/** The geo commands. They work on sorted sets whose scores are places (`geohash.ts`), so this kind has no records of its own. */

import { utf8 } from '../../codec/bytes.ts';
import type { LiveKeys } from '../../kv/records/live_keys.ts';
import { NO_VALUE } from '../../kv/requests/answers.ts';
import * as field from '../../kv/requests/field_codecs.ts';
import type { RequestOf } from '../../kv/requests/request.ts';
import type { Result } from '../../kv/requests/result.ts';
import type { Work } from '../../kv/work.ts';
import { checkKeys, isInvalid, isWord } from '../../protocol/arguments.ts';
import { ask, type ClientCommand, type CommandContext, type Description } from '../../protocol/command.ts';
import { ANY, commandsOnly, define, type Kind, readsKey, writesKey } from '../../protocol/definition.ts';
import { divideByCopying } from '../collection/across_shards.ts';
import { AnswerList, NOTHING } from '../collection/answer_list.ts';
import { checkMembers, SYNTAX_ERROR } from '../collection/member_arguments.ts';
import { SortedSet } from '../sorted_set/sorted_set.ts';
import { parsePosition, parseSearch, parseUnit } from './geo_arguments.ts';
import { distanceOf, geohashOf, positionOf, scoreOf } from './geohash.ts';
import { answerSearch, distanceResult, EXTRAS, positionResult, searchFields, storeSearch } from './search.ts';

declare module '../../kv/requests/request.ts' {
  interface PointReads {
    /** `distance` has two members. */
    'geo-lookup': OfKey & {
      readonly members: readonly Uint8Array[];
      readonly answer: 'positions' | 'hashes' | 'distance';
      readonly unitMeters: number;
    };
  }
}

const READS = readsKey('geo', 'geo');
const WRITES = writesKey('geo', 'geo');
const AREA = '(FROMMEMBER member|FROMLONLAT longitude latitude) (BYRADIUS radius|BYBOX width height) unit';
const ORDER = '[ASC|DESC] [COUNT n [ANY]]';
const SHOWN = `${ORDER} [WITHDIST] [WITHHASH] [WITHCOORD]`;
const STORED = '[STORE key|STOREDIST key]';
const AROUND_POSITION = `key longitude latitude radius unit ${SHOWN}`;
const AROUND_MEMBER = `key member radius unit ${SHOWN}`;
const FLAGS = ['NX', 'XX', 'CH'];

export const GEO: Kind = {
  definitions: [
    commandsOnly({
      GEOADD: {
        ...WRITES,
        help: ['key [NX|XX] [CH] longitude latitude member...', 'Adds places to a sorted set, or moves them'],
        args: [4, ANY],
        parse: parseAdd,
      },
    }),
    define('geo-lookup', {
      commands: {
        GEOPOS: {
          ...READS,
          help: ['key member...', 'The positions of places'],
          args: [1, ANY],
          parse: lookupParser('positions'),
        },
        GEOHASH: {
          ...READS,
          help: ['key member...', 'The geohashes of places'],
          args: [1, ANY],
          parse: lookupParser('hashes'),
        },
        GEODIST: {
          ...READS,
          help: ['key member member [M|KM|FT|MI]', 'The distance between two places'],
          args: [3, 4],
          parse: lookupParser('distance'),
        },
      },
      is: 'point-read',
      fields: {
        ...field.ofKey,
        members: field.list(field.bytes),
        answer: field.oneOf('positions', 'hashes', 'distance'),
        unitMeters: field.double,
      },
      answersValues: true,
      run: lookUp,
    }),
    define('geo-search', {
      commands: {
        GEOSEARCH: {
          ...READS,
          help: [`key ${AREA} ${SHOWN}`, 'The places in a circle or a box'],
          args: [6, ANY],
          parse: parseSearch,
        },
        GEORADIUS_RO: {
          ...READS,
          help: [AROUND_POSITION, 'The places around a position'],
          args: [5, ANY],
          parse: parseSearch,
        },
        GEORADIUSBYMEMBER_RO: {
          ...READS,
          help: [AROUND_MEMBER, 'The places around a place'],
          args: [4, ANY],
          parse: parseSearch,
        },
      },
      is: 'point-read',
      fields: { ...field.ofKey, ...searchFields, extras: field.list(field.oneOf(...EXTRAS)) },
      answersValues: true,
      run: answerSearch,
    }),
    define('geo-store', {
      commands: {
        GEOSEARCHSTORE: {
          ...WRITES,
          keys: 'two',
          help: [`destination source ${AREA} ${ORDER} [STOREDIST]`, 'Stores the places that GEOSEARCH finds'],
          args: [7, ANY],
          parse: parseSearch,
        },
        GEORADIUS: {
          ...WRITES,
          help: [`${AROUND_POSITION} ${STORED}`, 'Answers or stores the places around a position'],
          args: [5, ANY],
          parse: parseSearch,
        },
        GEORADIUSBYMEMBER: {
          ...WRITES,
          help: [`${AROUND_MEMBER} ${STORED}`, 'Answers or stores the places around a place'],
          args: [4, ANY],
          parse: parseSearch,
        },
      },
      is: 'point-write',
      fields: {
        ...field.ofKeys,
        ...searchFields,
        stored: field.oneOf('scores', 'distances'),
        isRadius: field.optional(field.flag),
      },
      onlyWritesFirstKey: true,
      divide: divideByCopying,
      run: storeSearch,
    }),
  ],
};

function parseAdd([key, ...rest]: readonly Uint8Array[], context: CommandContext): ClientCommand {
  const first = rest.findIndex((word) => !FLAGS.some((flag) => isWord(word, flag)));
  const [isNx, isXx, isCh] = FLAGS.map((flag) => rest.slice(0, first).some((word) => isWord(word, flag)));
  if (first < 0 || (rest.length - first) % 3 !== 0 || (isNx && isXx)) return SYNTAX_ERROR;
  const scores: number[] = [];
  const members: Uint8Array[] = [];
  for (let at = first; at < rest.length; at += 3) {
    const position = parsePosition(rest[at], rest[at + 1]);
    if (isInvalid(position)) return position;
    scores.push(scoreOf(position));
    members.push(rest[at + 2]);
  }
  const presence = isNx ? 'absent' : isXx ? 'present' : 'any';
  const mode = isCh ? 'count-changed' : 'count-added';
  const bad = checkKeys([key], context) ?? checkMembers(members);
  return (
    bad ??
    ask({ type: 'zset-add', bucket: context.bucket, key, presence, comparison: 'any', mode, scores, members })
  );
}

function lookupParser(answer: RequestOf<'geo-lookup'>['answer']): Description['parse'] {
  return ([key, ...rest], context) => {
    const members = answer === 'distance' ? rest.slice(0, 2) : rest;
    const unitMeters = members.length < rest.length ? parseUnit(rest[2]) : 1;
    if (typeof unitMeters !== 'number') return unitMeters;
    const bad = checkKeys([key], context) ?? checkMembers(members);
    return bad ?? ask({ type: 'geo-lookup', bucket: context.bucket, key, members, answer, unitMeters });
  };
}

function* lookUp(keys: LiveKeys, read: RequestOf<'geo-lookup'>): Work<Result> {
  const set = SortedSet.open(keys, read);
  if (read.answer === 'distance') {
    const [from, to] = read.members.map((member) => set.scoreOf(member));
    if (from === null || to === null) return NO_VALUE;
    return distanceResult(distanceOf(positionOf(from), positionOf(to)) / read.unitMeters);
  }
  const answer = new AnswerList();
  for (const member of read.members) {
    const score = set.scoreOf(member);
    if (read.answer === 'hashes') answer.add(score === null ? null : utf8(geohashOf(score)));
    else answer.add(score === null ? NOTHING : positionResult(score));
    yield 2 + set.takeCost();
  }
  return answer.result();
}
