/** A seeded log of writes to a few collections that grow to three levels and shrink again. It uses only requests of revision 11. */

import { asOf } from '../../../sim/database/direct/old_requests.ts';
import { SimRandom } from '../../../sim/env/random.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { DATA_COMMANDS } from '../../../src/kinds/index.ts';
import type { Point, Write } from '../../../src/kv/requests/request.ts';
import { DEFAULT_LIMITS } from '../../../src/protocol/command.ts';
import { makeCommand } from '../../../src/protocol/command_table.ts';

const CONTEXT = {
  ...DEFAULT_LIMITS,
  commands: DATA_COMMANDS,
  bucket: 'b',
  used: [],
};

export function request(...words: (string | number)[]): Point {
  return requestAt(11, words);
}

/** The request that a command becomes in a cluster of that peer revision. */
export function requestAt(revision: number, words: readonly (string | number)[]): Point {
  const [verb, ...args] = words.map((word) => utf8(String(word)));
  const command = makeCommand(verb, args, { ...CONTEXT, commonRevision: () => revision });
  if (command.verb !== 'ask') throw new Error(`${words.join(' ')} is no request`);
  return asOf(revision, command.request) as Point;
}

export function* randomLog(seed: string, entries: number): Generator<Write> {
  const random = new SimRandom(seed);
  const below = (bound: number) => random.below(bound);
  const member = () => `m${below(3000)}`;
  const value = () => 'v'.repeat([1, 20, 20, 70, 200, 600][below(6)]);
  const some = <T>(make: () => T[]) => Array.from({ length: below(20) === 0 ? 60 : 1 }, make).flat();
  const adding = (n: number) => [
    () => ['HSET', `hash${n}`, ...some(() => [member(), value()])],
    () => ['SADD', `set${n}`, ...some(() => [member().padEnd(30, '.')])],
    () => ['ZADD', `zset${n}`, ...some(() => [below(1000), member().padEnd(30, '.')])],
    () => [below(2) === 0 ? 'LPUSH' : 'RPUSH', `list${n}`, ...some(() => [value()])],
    () => ['LSET', `list${n}`, below(200), value()],
    () => ['LMOVE', `list${n}`, `list${below(2)}`, 'LEFT', 'RIGHT'],
    () => ['XADD', `stream${n}`, '*', 'field', value()],
  ];
  const removing = (n: number) => [
    () => ['HDEL', `hash${n}`, ...Array.from({ length: 40 }, member)],
    () => ['SREM', `set${n}`, ...Array.from({ length: 40 }, () => member().padEnd(30, '.'))],
    () => ['ZPOPMIN', `zset${n}`, 1 + below(20)],
    () => ['ZREMRANGEBYRANK', `zset${n}`, 10, below(40)],
    () => [below(2) === 0 ? 'LPOP' : 'RPOP', `list${n}`, 1 + below(30)],
    () => ['LREM', `list${n}`, 3, value()],
    () => ['XTRIM', `stream${n}`, 'MAXLEN', below(300)],
  ];
  const whole = (kind: string) => [
    () => ['DEL', `${kind}1`],
    () => ['RENAME', `${kind}0`, `${kind}1`],
    () => ['COPY', `${kind}1`, `${kind}0`, 'REPLACE'],
    () => ['PEXPIRE', `${kind}1`, 500],
  ];
  const point = (at: number): Point => {
    const isShrinking = (at / entries) % 0.5 > 0.35;
    const choices =
      below(400) === 0
        ? whole(['hash', 'set', 'zset', 'list', 'stream'][below(5)])
        : (below(10) < (isShrinking ? 8 : 1) ? removing : adding)(below(2));
    return request(...choices[below(choices.length)]());
  };
  for (let at = 0; at < entries; at++) {
    const success = Array.from({ length: below(5) === 0 ? 4 : 1 }, () => point(at));
    if (below(100) === 0) yield { type: 'tick' };
    else
      yield success.length === 1
        ? (success[0] as Write)
        : { type: 'transaction', guards: [], success, failure: [] };
  }
}
