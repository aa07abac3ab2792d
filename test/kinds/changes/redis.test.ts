/** The events of the generator's writes, and the commands that set up tracking, beside a real Redis. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { describe, expect, it } from 'vitest';
import { SimRandom } from '../../../sim/env/random.ts';
import { Draft, type Records } from '../../../sim/model/database.ts';
import { execute } from '../../../sim/model/execute.ts';
import { Generator } from '../../../sim/model/generator.ts';
import { commandsIn } from '../../../sim/model/request.ts';
import { FAMILIES, parse } from '../../../sim/model/table.ts';
import { encode } from '../../../sim/world/audit/wire.ts';
import { ServerRig } from '../../server/rig.ts';
import { compareWithRedis, HAS_REDIS_8, type Parsed, parseReplies, useRedis } from '../beside_redis.ts';

const NOW_MS = 4e12;
const SUBJECTS = ['string', 'number', 'bits', 'hash', 'timed-hash', 'list', 'set', 'zset', 'stream'];
/** Commands that Redis lacks, that depend on its clock or chance, or whose events docs/types/notifications.md lists as different. */
const LEFT_OUT = /^(SETX|SPOP|X(READGROUP|CLAIM|AUTOCLAIM))$/;
/** Redis does not define BYLEX for members of different scores. */
const LEFT_OUT_WORDS =
  /^(P?SETEX|H?P?EXPIRE|EX|PX|DELCONSUMER|IFEQ|IFREV|REV|FAIL|SETID|-9223372036854775808|MAXLEN|MINID|(ZREMRANGE)?BYLEX|\*)$/;

/** Writes that change the model. Their expiries lie far ahead for both servers. */
function drawWrites(subject: string): string[][] {
  const moment = { nowMs: () => NOW_MS, expiredThroughMs: () => 0, revision: () => 1, chosen: [] };
  let records: Records = new Map();
  const latest = () => new Draft(records, { ...moment });
  const families = FAMILIES.filter(({ name }) => name === subject || name === 'keys');
  const generator = new Generator({ random: new SimRandom(subject), latest, families, without: [] });
  const drawn = function* () {
    for (let left = 600; left > 0; left--) yield* commandsIn(generator.request('store').action);
  };
  const writes: string[][] = [];
  for (const words of drawn()) {
    const isPlain = words.every((word) => /^[ -~]*$/.test(word) && !LEFT_OUT_WORDS.test(word));
    if (parse(words).row.access === 'read' || LEFT_OUT.test(words[0]) || !isPlain) continue;
    const draft = latest();
    execute({ database: 1, action: words }, draft, 'one');
    if (draft.changes.size === 0) continue;
    records = draft.records();
    writes.push([...words]);
  }
  return writes;
}

/** The events of each write, sorted. A marker key separates the writes. Redis may call a key that is replaced new. */
function eventsIn(output: string, writes: readonly string[][]): string[][] {
  const events: string[][] = [[]];
  for (const [, word, , channel, key] of parseReplies(output) as string[][]) {
    const isNoise =
      channel?.endsWith(':new') &&
      (key === '$marker' || /^(RENAME|COPY)|STORE/.test(writes[events.length - 1][0]));
    if (word !== '$pmessage' || isNoise) continue;
    if (key === '$marker') events.push([]);
    else events[events.length - 1].push(`${channel} ${key}`);
  }
  return events.map((own) => [...new Set(own)].sort());
}

describe.skipIf(!HAS_REDIS_8)('writes send the events of Redis 8', () => {
  const path = useRedis();
  it.each(SUBJECTS)('%s', async (subject) => {
    const writes = drawWrites(subject);
    const subscription = 'PSUBSCRIBE __key*\r\n';
    const setup = [['FLUSHALL'], ['SELECT', '1'], ['CONFIG', 'SET', 'notify-keyspace-events', 'EAn']];
    const input = encode([...setup, ...writes.flatMap((words) => [words, ['INCR', 'marker']]), ['QUIT']]);
    const subscriber = connect(path()).setEncoding('utf8');
    subscriber.write(subscription);
    await once(subscriber, 'readable');
    const writer = connect(path());
    writer.write(input);
    await writer.toArray();
    subscriber.write('QUIT\r\n');
    const theirs = eventsIn((await subscriber.toArray()).join(''), writes);
    const rig = new ServerRig(1);
    const own = rig.connect(rig.leader());
    own.ask(subscription);
    rig.connect(1).ask(input, 3000);
    const ours = eventsIn(own.take(), writes);
    expect(writes.length).toBeGreaterThan(50);
    const differing = writes.flatMap((words, at) =>
      `${ours[at]}` === `${theirs[at]}`
        ? []
        : `${words.join(' ').slice(0, 80)}: ${ours[at]}, not ${theirs[at]}`,
    );
    expect(differing.slice(0, 8)).toEqual([]);
  });
});

compareWithRedis('the commands of tracking', {
  commands: 300,
  draw: (random) => {
    const options = [['BCAST'], ['optin'], ['OPTOUT'], ['x']].filter(() => random.chance(200)).flat();
    const [on, off] = [
      ['TRACKING', 'on', ...options],
      ['TRACKING', 'OFF'],
    ];
    return random.pick([
      ['CLIENT', ...random.pick([on, off, ['CACHING', random.pick(['yes', 'NO'])], ['GETREDIR']])],
      ['PING'],
    ]);
  },
  normalize: ([, verb], reply): Parsed => (verb === 'TRACKING' || verb === 'CACHING' ? reply[0] : reply),
});
