/**
 * Random stream commands, beside Redis. The two have different clocks, so ids are explicit or follow one in the far future, and
 * idle times are either next to nothing or hours.
 */
import type { SimRandom } from '../../../sim/env/random.ts';
import { compareWithRedis, type Parsed } from '../beside_redis.ts';

const U64_MAX = '18446744073709551615';
const HOUR_MS = 3_600_000;
const ODD_IDS = [
  ...['0', '0-0', '0-1', '007-01', '+3', U64_MAX, `5-${U64_MAX}`, `${U64_MAX}-${U64_MAX}`],
  ...['9007199254740993-9007199254740993', '4294967296-4294967295'],
];
const BAD_WORDS = [
  ...[
    '',
    'x',
    '-1',
    '-2',
    '1.5',
    '1-',
    '1-2-3',
    '1-x',
    '1-2-*',
    '-*',
    '(',
    '(-',
    '(0-0',
    `(${U64_MAX}-${U64_MAX}`,
  ],
  ...['-', '+', '$', '>', '=', '18446744073709551616', '1-18446744073709551616', '0', '2'],
  ...'COUNT LIMIT MAXLEN MINID NOMKSTREAM MKSTREAM NOACK GROUP IDLE JUSTID FULL ENTRIESREAD LASTID'.split(
    ' ',
  ),
];

type Words = string[];

class Draws {
  readonly #random: SimRandom;
  readonly #queued: Words[] = [];
  /** Ids rise with it, so that most additions succeed and most ids are near existing ones. */
  #ms = 1;
  /** The key and group of a command that gets a bad argument. They exist, since Redis may check that first. */
  #isSound = false;

  constructor(random: SimRandom) {
    this.#random = random;
  }

  next(): Words {
    const random = this.#random;
    if (this.#queued.length === 0) {
      if (random.chance(3)) this.#queueLongStream();
      else if (random.chance(4)) this.#queueApproximateTrims();
      else if (random.chance(5)) this.#queueGeneratedIds();
      else if (random.chance(10)) this.#queueRepeatedMessages();
      else if (random.chance(200)) this.#queueSpoiled();
      else this.#queued.push(random.chance(30) ? this.#keyCommand() : this.#command());
    }
    return this.#queued.shift() ?? [];
  }

  #key = () => (this.#isSound ? 'sound' : this.#random.pick(['a', 'a', 'a', 'a', 'b', 'b', 'c']));
  #group = () => (this.#isSound ? 'g' : this.#random.pick(['g', 'g', 'g', 'g', 'g', 'gg', '']));
  #consumer = () => this.#random.pick(['ann', 'an', 'bob', '', 'c'.repeat(600)]);
  #count = () => this.#random.pick(['1', '2', '3', '7', '150', '0', '-1', '9223372036854775807']);
  #minIdle = () => this.#random.pick(['0', '0', '-5', `${HOUR_MS}`, `${3 * HOUR_MS}`]);
  #maybe = (...words: Words) => (this.#random.chance(400) ? words : []);
  #some = (draw: () => string) => Array.from({ length: this.#random.between(1, 4) }, draw);

  #id = (): string => {
    const random = this.#random;
    if (random.chance(40)) return random.pick(ODD_IDS);
    const ms = Math.max(0, this.#ms - random.below(random.pick([4, 20, 400])));
    return `${ms}${random.pick(['', '-0', '-0', '-1'])}`;
  };

  #bound(edge: string): string {
    return this.#random.pick([edge, edge, this.#id(), `(${this.#id()}`]);
  }

  #trimming(): Words {
    const random = this.#random;
    const [strategy, threshold] = random.chance(500)
      ? ['MAXLEN', random.pick(['0', '5', '40', '200', '9223372036854775807'])]
      : ['minid', this.#id()];
    // With ACKED, Redis ends a trim by length at the end of one of its nodes.
    const policy = random.pick(['keepref', 'DELREF', strategy === 'MAXLEN' ? 'DELREF' : 'ACKED']);
    return [strategy, ...this.#maybe('='), threshold, ...this.#maybe(policy)];
  }

  #add(key: string): Words {
    const random = this.#random;
    this.#ms += random.below(2);
    const id = random.chance(20) ? this.#id() : `${this.#ms}-${random.pick(['*', '*', '*', '0', '1'])}`;
    const value = () => random.pick(['', '12', 'value', 'v'.repeat(random.below(1500))]);
    const options = [
      ...(random.chance(100) ? ['NOMKSTREAM'] : []),
      ...(random.chance(50) ? this.#trimming() : []),
    ];
    return [
      'XADD',
      key,
      ...options,
      id,
      ...this.#some(value).flatMap((one) => [random.pick(['f', 'g', '']), one]),
    ];
  }

  #read(): Words {
    const keys = this.#some(this.#key);
    const ids = keys.map(() => this.#random.pick(['$', '+', this.#id(), this.#id(), this.#id()]));
    return ['XREAD', ...this.#maybe('COUNT', this.#count()), 'STREAMS', ...keys, ...ids];
  }

  #readGroup(): Words {
    const random = this.#random;
    const keys = random.chance(700) ? [this.#key()] : this.#some(this.#key);
    const ids = keys.map(() => random.pick(['>', '>', '>', '0', this.#id()]));
    const options = [
      ...(random.chance(800) ? ['COUNT', this.#count()] : []),
      ...(random.chance(100) ? ['NOACK'] : []),
      // A read of pending entries never blocks.
      ...(ids.includes('0') && !this.#isSound ? this.#maybe('BLOCK', '0') : []),
    ];
    return ['XREADGROUP', 'GROUP', this.#group(), this.#consumer(), ...options, 'STREAMS', ...keys, ...ids];
  }

  #claim(named: Words): Words {
    const random = this.#random;
    return [
      ...['XCLAIM', ...named, this.#consumer(), this.#minIdle(), ...this.#some(this.#id)],
      ...this.#maybe('IDLE', random.pick(['0', '-7', `${2 * HOUR_MS}`, `${4 * HOUR_MS}`, '99999999999999'])),
      ...(random.chance(100) ? ['TIME', random.pick(['-1', '99999999999999'])] : []),
      ...this.#maybe('RETRYCOUNT', random.pick(['0', '5', '-1'])),
      ...this.#maybe('FORCE'),
      ...this.#maybe('justid'),
      ...(random.chance(100) ? ['LASTID', this.#id()] : []),
    ];
  }

  #command(): Words {
    const random = this.#random;
    const key = this.#key();
    const named = [key, this.#group()];
    const count = this.#maybe('COUNT', this.#count());
    const place = [
      random.pick(['$', '0', this.#id()]),
      ...this.#maybe('ENTRIESREAD', random.pick(['-1', '0', '9'])),
    ];
    const policy = this.#maybe(random.pick(['KEEPREF', 'delref', 'ACKED']));
    const ids = this.#some(this.#id);
    const listed = ['IDS', `${ids.length}`, ...ids];
    const choices: [weight: number, draw: () => Words][] = [
      [24, () => this.#add(key)],
      [1, () => ['XTRIM', key, ...this.#trimming()]],
      [4, () => ['XDEL', key, ...this.#some(this.#id)]],
      [2, () => ['XDELEX', key, ...policy, ...listed]],
      [3, () => ['XACKDEL', ...named, ...listed, ...policy]],
      [
        4,
        () => [
          ...['XNACK', ...named, random.pick(['silent', 'FAIL']), ...listed],
          ...this.#maybe('RETRYCOUNT', '4'),
          ...this.#maybe('FORCE'),
        ],
      ],
      [1, () => ['XLEN', key]],
      [2, () => ['XRANGE', key, this.#bound('-'), this.#bound('+'), ...count]],
      [2, () => ['XREVRANGE', key, this.#bound('+'), this.#bound('-'), ...count]],
      [3, () => this.#read()],
      [
        2,
        () => [
          'XSETID',
          key,
          this.#id(),
          ...this.#maybe('ENTRIESADDED', random.pick(['0', '9', '700'])),
          ...this.#maybe('MAXDELETEDID', this.#id()),
        ],
      ],
      [5, () => ['XGROUP', 'CREATE', ...named, ...place, ...this.#maybe('MKSTREAM')]],
      [2, () => ['XGROUP', 'SETID', ...named, ...place]],
      [1, () => ['XGROUP', 'DESTROY', key, random.pick(['g', 'gg', '', 'none'])]],
      [1, () => ['XGROUP', 'CREATECONSUMER', ...named, this.#consumer()]],
      [1, () => ['XGROUP', 'DELCONSUMER', ...named, this.#consumer()]],
      [12, () => this.#readGroup()],
      [4, () => ['XACK', ...named, ...this.#some(this.#id)]],
      [2, () => ['XPENDING', ...named]],
      [
        4,
        () => [
          'XPENDING',
          ...named,
          ...this.#maybe('IDLE', this.#minIdle()),
          this.#bound('-'),
          this.#bound('+'),
          this.#count(),
          ...this.#maybe(this.#consumer()),
        ],
      ],
      [6, () => this.#claim(named)],
      [
        4,
        () => [
          'XAUTOCLAIM',
          ...named,
          this.#consumer(),
          this.#minIdle(),
          this.#bound('-'),
          ...count,
          ...this.#maybe('JUSTID'),
        ],
      ],
      [1, () => ['XINFO', 'STREAM', key]],
      [2, () => ['XINFO', 'STREAM', key, 'FULL', ...count]],
      [5, () => ['XINFO', 'GROUPS', key]],
      [2, () => ['XINFO', 'CONSUMERS', ...named]],
    ];
    return random.pick(choices.flatMap(([weight, draw]) => Array<() => Words>(weight).fill(draw)))();
  }

  #keyCommand(): Words {
    const [key, other] = [this.#key(), this.#key()];
    return this.#random.pick([
      ['DEL', 'b', 'c'],
      ['DEL', key],
      ['SET', 'c', 'text'],
      ['RENAME', key, other],
      ['COPY', 'a', 'b', 'REPLACE'],
      ['EXISTS', key],
      ['TYPE', key],
      ['XGROUP', 'NONE'],
      ['XINFO', 'NONE', key],
      ['XREAD', 'BLOCK', this.#random.pick(['-1', '0.5']), 'STREAMS', key, '0'],
    ]);
  }

  /** Replaces, inserts or drops an argument. */
  #queueSpoiled(): void {
    const random = this.#random;
    this.#isSound = true;
    const words = this.#command();
    this.#isSound = false;
    const [verb] = words;
    const at = random.between(verb === 'XREAD' ? 1 : words.lastIndexOf('sound') + 1, words.length);
    // Another group, or an id as a key, would be missing.
    const isNaming = words[at] === 'g' || (verb === 'XREAD' && words[at] === 'sound');
    const bad = random.pick(BAD_WORDS);
    if (isNaming || random.chance(150)) words.length = at;
    else if (verb === 'XREADGROUP') words.splice(random.pick([4, words.length - 1]), 1, bad);
    else words.splice(at, random.below(2), bad);
    // These would show the clocks: an idle time of a few milliseconds, and a delivery in 1970.
    const isTimed = /(IDLE|^X\w*CLAIM \S* \S* \S*) 2\b|TIME \d\b/.test(words.join(' '));
    this.#queued.push(['XGROUP', 'CREATE', 'sound', 'g', '0', 'MKSTREAM'], ...(isTimed ? [] : [words]));
  }

  #queueLongStream(): void {
    const key = this.#key();
    for (let n = 0; n < 250; n++) this.#queued.push(['XADD', key, `${++this.#ms}`, 'n', `${n}`]);
  }

  /** Redis also removes 100 entries at a time, while they are short, and the rest if all may go. */
  #queueApproximateTrims(): void {
    const random = this.#random;
    const trimming = (): Words => [
      ...random.pick([
        ['MAXLEN', '~', `${random.between(100, 260)}`],
        ['MINID', '~', `${random.below(200)}`],
      ]),
      ...this.#maybe('LIMIT', random.pick(['0', '99', '100', '150'])),
    ];
    this.#queued.push(['DEL', 'short']);
    for (let n = 1; n <= 320; n++)
      this.#queued.push(['XADD', 'short', ...(n > 310 ? trimming() : []), `${n}`, 'f', '1']);
    this.#queued.splice(-10, 0, ['XTRIM', 'short', ...trimming()]);
    const all = random.pick([
      ['MAXLEN', '~', '0'],
      ['MINID', '~', '321'],
    ]);
    this.#queued.push(['XINFO', 'STREAM', 'short'], ['XTRIM', 'short', ...all], ['XLEN', 'short']);
  }

  /** The ids lie in the far future, so no idempotency id expires. */
  #queueRepeatedMessages(): void {
    const random = this.#random;
    const producer = () => random.pick(['p', 'p', 'p', 'pq', '']);
    const name = () => random.pick(['a', 'a', 'b', 'qa', 'c', 'd', '']);
    const pair = () => [random.pick(['f', 'g']), random.pick(['1', '2'])];
    const setting = () => [
      random.pick(['IDMP-DURATION', 'idmp-maxsize']),
      random.pick(['2', '3', '100', '0', '86401', 'x']),
    ];
    const sender = () => (random.chance(600) ? ['IDMP', producer(), name()] : ['idmpauto', producer()]);
    const add = (...options: Words) => [
      'XADD',
      'once',
      ...options,
      random.chance(30) ? '5-*' : '*',
      ...pair(),
      ...pair(),
    ];
    this.#queued.push(['DEL', 'once'], ['XADD', 'once', '99999999999999-0', 'f', 'v']);
    this.#queued.push(['XIDMPRECORD', 'once', producer(), name(), random.pick(['99999999999999', 'x'])]);
    for (let n = 0; n < 40; n++) {
      if (random.chance(80))
        this.#queued.push(['XCFGSET', 'once', ...setting(), ...this.#maybe(...setting())]);
      else
        this.#queued.push(add(...sender(), ...(random.chance(30) ? sender() : this.#maybe('MAXLEN', '3'))));
    }
    this.#queued.push(['XRANGE', 'once', '-', '+']);
  }

  #queueGeneratedIds(): void {
    const ms = this.#random.pick(['99999999999999', U64_MAX]);
    const add = (id: string) => ['XADD', 'future', id, 'f', 'v'];
    this.#queued.push(['DEL', 'future'], add('0-*'), add(`${ms}-18446744073709551613`));
    for (let n = 0; n < 4; n++) this.#queued.push(add(this.#random.pick(['*', `${ms}-*`])));
    this.#queued.push(['XREAD', 'BLOCK', '0', 'STREAMS', 'future', '0']);
  }
}

/** Reduces times to whole hours, and drops the figures of Redis' radix tree and of features after 7.2. */
function normalize(words: readonly string[], reply: Parsed): Parsed {
  // When `ms-*` has no sequence number left, Redis words its error by an `errno` that it has not set.
  if (words[0] === 'XADD' && /^-ERR (Elements are too large|.* top item)/.test(String(reply)))
    return words.some((word) => word.endsWith('-*')) ? 'no id' : reply;
  if (typeof reply === 'string' || (words[0] !== 'XPENDING' && words[0] !== 'XINFO')) return reply;
  const isListed = words[0] === 'XPENDING' && reply.length === 5 && /^:/.test(String(reply[3]));
  const isLater = (item: Parsed | undefined) =>
    typeof item === 'string' && /^\$(idmp-|[pi]ids-|nacked-)/.test(item);
  const kept = reply.filter((item, at) => !isLater(item) && !isLater(reply[at - 1]));
  return kept.map((item, at) => {
    if (typeof item !== 'string') return normalize(words, item);
    if (/^\$radix-tree/.test(String(kept[at - 1])) || /^:\d{12,13}$/.test(item)) return 'any';
    const isIdle =
      kept[at - 1] === '$idle' ||
      (kept[at - 1] === '$inactive' && item !== ':-1') ||
      (isListed && at === 3 && item !== ':-1');
    return isIdle ? `${Math.round(Number(item.slice(1)) / HOUR_MS)} h` : item;
  });
}

const drawsOf = new WeakMap<SimRandom, Draws>();

compareWithRedis('streams', {
  draw(random) {
    const draws = drawsOf.get(random) ?? new Draws(random);
    drawsOf.set(random, draws);
    return draws.next();
  },
  normalize,
  commands: 3000,
});
