/**
 * A **sweep** builds a rich state, and tries every command of a family on it many times. It reads the whole effect of each
 * write, and soon restores the state. Its commands have edge values, and options in any order, repeated, or spoiled.
 */

import { commandsOf } from '../../../sim/database/explore/talks/helpers/commands.ts';
import { times } from '../../../sim/database/explore/talks/helpers/lists.ts';
import type { Talk } from '../../../sim/database/explore/talks/talk.ts';
import { COMMON_SLOTS, type Draws } from '../../../sim/database/model/command.ts';
import { TRANSFERS } from '../../../sim/database/model/commands/keys.ts';
import { membersOf } from '../../../sim/database/model/commands/members.ts';
import type { Stored } from '../../../sim/database/model/database.ts';
import { ANY_ERROR } from '../../../sim/database/model/execute.ts';
import { Refusal, shapeOf, UNPARSABLE } from '../../../sim/database/model/reply.ts';
import { reworded } from '../../../sim/database/model/reworded.ts';
import { KEY_SLOTS, type Words } from '../../../sim/database/model/syntax.ts';
import { parse, type Row, TABLE, tryToParse } from '../../../sim/database/model/table.ts';
import type { SimRandom } from '../../../sim/env/random.ts';
import { type Mirror, type Plan, withMirror } from '../rigs/mirror.ts';
import { scene } from '../rigs/scene.ts';
import { LARGE_STATES, STATES, type State, TIME_SLOTS } from '../rigs/sweep_states.ts';

/** Commands, and options that they take again. The later one counts. */
const OVERRIDDEN = Object.entries({
  '^(SETX?|GETEX)$': 'EX 7; PX 7; EXAT 7; PXAT 7; NX; XX; GET; KEEPTTL; PERSIST',
  '^(LCS|LPOS|.SCAN|.INTERCARD)$':
    'MINMATCHLEN 3; IDX; LEN; RANK -2; COUNT 2; MAXLEN 1; MATCH x; NOVALUES; LIMIT 1',
  '^(Z|GEO)ADD$': 'NX; XX; GT; LT; CH; INCR',
  '^(Z(REV)?RANGE|ZUNION|ZINTER(STORE)?$|SORT)':
    'LIMIT 1 1; WITHSCORES; AGGREGATE MAX; AGGREGATE MIN; WEIGHTS; ALPHA; ASC; DESC; STORE ~other',
  '^GEO(SEARCH|RADIUS)':
    'FROMLONLAT 1 1; FROMMEMBER m1; BYRADIUS 1 FT; BYBOX 1 1 MI; COUNT 1; ASC; DESC; WITHDIST; STORE ~other',
  '^X(ADD|TRIM|SETID|.*RANGE|READ.*|.*CLAIM)$':
    'LIMIT 1; ENTRIESADDED 999; COUNT 1; GROUP f x; NOACK; IDLE 999999; TIME 9; RETRYCOUNT 9; LASTID 999; FORCE; JUSTID',
}).map(([verbs, options]) => ({ verbs: new RegExp(verbs), options: commandsOf(options) }));
/** These override each other too. */
const RIVALS: Readonly<Record<string, Words | undefined>> = {
  ASC: ['DESC'],
  DESC: ['ASC'],
  IDLE: ['TIME', '9'],
  TIME: ['IDLE', '999999'],
};

/** The slots that take any word. */
const FREE_SLOTS =
  /^(member|anyMember|content|element|text|suffix|current|bitmap|pattern|fixed|lookup|get|group|consumer|producer|idempotencyId|field|value)$/;
const SPOILED_WORDS = ['x', '1x', '1 ', 'nan', '1,5', '0x1', '--1'];
/** Each command gets all of these for its slots. They depend on the size of its key. */
const BOUNDARIES: Readonly<Record<string, (size: number) => readonly number[]>> = {
  count: (size) => [1, size],
  countOrZero: (size) => [0, 1, size - 1, size],
  signedCount: (size) => [0, 1, -1, size, -size - 1],
  index: (size) => [0, size - 1, size, -size, -size - 1],
  stop: (size) => [0, size, -size - 1],
  limit: () => [0, 1],
  counterOrNone: () => [0, -1],
  ...Object.fromEntries(
    ['integer', 'decimal', 'score', 'weight', 'length', 'capacity', 'operand'].map((slot) => [
      slot,
      () => [0],
    ]),
  ),
};
/** A slot, and which of its `BOUNDARIES` it gets. Or the fullest of many draws, since options seldom meet by chance. */
type Pin = readonly [slot: string, at: number] | 'all options';
const PINNED_DRAWS = 20;
const [MISSING, FOREIGN] = ['~missing', '~foreign'];
const REDRAWS = 3;
const LAPSE_MS = 4;
const THOROUGH_ROUNDS = 4;
const TINY = ['tree', 'collection', 'combined', 'bitmap', 'plain-bitmap', 'string', 'stream', 'geo'];
const SPREAD = ['string', 'bits', 'sketch', 'list', 'set', 'zset', 'geo', 'sort', 'stream'];
const OF_SEVERAL_KEYS = /destination|key\.\.\.|key key|MSET/;

export const SCENES = [
  ...Object.entries(STATES).flatMap(([name, state]) => [
    scene(`the commands on the state ${name} answer as the model does, also at each boundary`, (t) =>
      sweep(t, state, 'thorough'),
    ),
    scene(
      `the commands on the state ${name} answer as the model does with tiny sizes`,
      (t) => sweep(t, state, 'once'),
      { tiny: TINY },
    ),
  ]),
  ...Object.entries(LARGE_STATES).map(([name, state]) =>
    scene(`the commands on a large ${name} answer as the model does`, (t) => sweep(t, state, 'once')),
  ),
  ...SPREAD.map((name) =>
    scene(
      `the commands on several keys of the state ${name} answer as the model does across shards`,
      (t) => sweep(t, { ...STATES[name], only: OF_SEVERAL_KEYS }, 'once'),
      { splits: [8192] },
    ),
  ),
  ...['timed-hash', 'sketch'].map((name) =>
    scene(
      `the commands on the state ${name} answer as the model does through the proxy`,
      (t) => sweep(t, STATES[name], 'once'),
      { client: 'a@proxy', tiny: TINY },
    ),
  ),
];

function sweep(first: Talk, state: State, depth: 'once' | 'thorough'): void {
  const { setup, world } = first.state;
  const rows = TABLE.filter(
    ({ family, syntax, traits }) =>
      family.name === state.family &&
      state.only?.test(syntax) !== false &&
      // The mirror does not know the exact time, from which such an id comes.
      !syntax.includes('generatedId') &&
      !TRANSFERS.some((transfer) => transfer.syntax === syntax) &&
      !(setup.splits !== undefined && traits.includes('unsplit')),
  );
  const weighted = rows.flatMap((row) =>
    Array<Row>(Math.ceil((row.syntax.length * (state.weight ?? 1)) / (row.access === 'read' ? 12 : 24))).fill(
      row,
    ),
  );
  withMirror(first, (mirror) => {
    const random = world.random.fork(first.words.join());
    const trials = new Trials(mirror, state, random);
    for (let left = depth === 'thorough' ? THOROUGH_ROUNDS : 1; left > 0; left--)
      for (const open = [...weighted]; open.length > 0;)
        trials.try(open.splice(random.below(open.length), 1)[0]);
    for (const row of depth === 'thorough' ? rows.filter(({ syntax }) => /\[.*\[/.test(syntax)) : [])
      for (let left = THOROUGH_ROUNDS; left > 0; left--) trials.try(row, 'all options');
    for (const row of depth === 'thorough' ? rows : [])
      for (const [slot, valuesOf] of Object.entries(BOUNDARIES))
        if (new RegExp(`\\b${slot}\\b(?!:)`).test(row.syntax))
          for (const at of valuesOf(1).keys()) trials.try(row, [slot, at]);
  });
}

class Trials implements Draws {
  readonly random: SimRandom;
  readonly membersMax: number;
  readonly nowMs: number;
  stored: Stored | undefined;
  readonly #mirror: Mirror;
  readonly #state: State;
  /** Each has a copy in its own slot, from which it is restored. */
  readonly #keys: readonly string[];
  /** The options and answer shapes that have come together. */
  readonly #tried = new Set<string>();
  #row = TABLE[0];
  #count = 0;

  constructor(mirror: Mirror, state: State, random: SimRandom) {
    this.#mirror = mirror;
    this.#state = state;
    this.random = random;
    this.membersMax = state.members ?? 10;
    this.nowMs = mirror.nowMs;
    mirror.run(state.build());
    this.#keys = mirror.keys.filter((key) => !key.includes(':'));
    mirror.run(state.family === 'stream' ? `SET ${FOREIGN} v` : `XADD ${FOREIGN} 1 f v`);
    for (const [at, key] of [FOREIGN, ...this.#keys].entries()) {
      if (at !== 2) mirror.send(['PEXPIREAT', key, this.word('farMs')]);
      mirror.send(['COPY', key, `{${key}}`]);
    }
  }

  unique(): number {
    return ++this.#count;
  }

  word(slot: string): string {
    const draw =
      this.#state.slots?.[slot] ?? TIME_SLOTS[slot] ?? this.#row.family.slots[slot] ?? COMMON_SLOTS[slot];
    return draw?.(this) ?? `v${this.unique()}`.padEnd(this.random.pick([0, 0, 0, 0, 8, 64, 128, 513]), '_');
  }

  try(row: Row, pin?: Pin): void {
    const [mirror, plan] = [this.#mirror, this.#unusual(row, pin)];
    if (plan === null) return;
    const keys = [...new Set(parse(plan.words).keys)];
    const before = keys.map((key) => mirror.find(key));
    if (this.#state.hasLapsedFields) this.#addLapsedFields(plan.words);
    if (this.random.chance(250)) this.#spoil(plan.words);
    // Whether a poll changes a stream depends on the clock.
    const isWatched =
      row.access === 'write' &&
      plan.changes.size === 0 &&
      before[0] !== undefined &&
      !/CLAIM|GROUP/.test(row.syntax);
    if (isWatched) mirror.expect('OK', ['WATCH', keys[0]]);
    mirror.follow(plan, this.#respelled(plan.words));
    if (isWatched) {
      mirror.expect('OK', ['MULTI']);
      mirror.expect('QUEUED', ['EXISTS', keys[0]]);
      mirror.expect([1], ['EXEC']);
    }
    for (const [at, key] of row.access === 'write' ? keys.entries() : []) {
      const isChanged = mirror.find(key) !== before[at];
      if (isChanged || (at === 0 && !isWatched)) mirror.show(key);
      if (isChanged) this.#mayRestore(key, before[at]);
    }
  }

  /** Some changes stay for a while, so that later commands meet their traces. */
  #mayRestore(key: string, before: Stored | undefined): void {
    const [mirror, after] = [this.#mirror, this.#mirror.find(key)];
    if (
      after?.type === before?.type &&
      2 * membersOf(after).length >= membersOf(before).length &&
      this.random.chance(600)
    )
      return;
    if (this.random.chance(100)) {
      mirror.send(['COPY', key, '~copy', 'REPLACE']);
      mirror.show('~copy');
    }
    mirror.send(key === MISSING ? ['DEL', key] : ['COPY', `{${key}}`, key, 'REPLACE']);
  }

  /** Prefers a new combination. Null if the command would wait, or the mirror cannot tell its answer. */
  #unusual(row: Row, pin?: Pin): Plan | null {
    this.#row = row;
    for (let left = REDRAWS; left >= 0; left--) {
      const words = this.#draw(pin);
      const options = parse(words)
        .args.list.flatMap(({ slot, name }) => (slot === null ? name : []))
        .join();
      if (/^(GET|SET).*REV/.test(options)) continue;
      const plan = this.#mirror.plan(words);
      if (plan.answer === UNPARSABLE || (plan.answer === null && row.traits.includes('blocks'))) continue;
      const shape = shapeOf(plan.answer);
      const isDull =
        plan.answer instanceof Refusal || (plan.changes.size === 0 && /^(0|null|\[\]|)$/.test(shape));
      const combination = `${isDull ? words[0] : options} ${shape}`;
      if (left > (isDull ? 0 : REDRAWS - 1) && this.#tried.has(combination)) continue;
      this.#tried.add(combination);
      return plan;
    }
    return null;
  }

  #draw(pin: Pin = ['', 0]): Words {
    if (pin === 'all options')
      return times(PINNED_DRAWS, () => this.#draw()).reduce((a, b) => (b.length > a.length ? b : a));
    const [{ random }, [pinned, at]] = [this, pin];
    let isDone = pinned === '';
    const word = (slot: string): string => {
      if (slot !== pinned) return this.#argument(slot);
      const { length } = this.stored?.type === 'string' ? this.stored.content : membersOf(this.stored);
      isDone = this.stored !== undefined && this.stored.key !== FOREIGN;
      return `${BOUNDARIES[slot](length || this.membersMax)[at]}`;
    };
    for (let left = PINNED_DRAWS; ; left--) {
      const words = this.#row.grammar.draw({ random, word, repeats: () => random.pick([1, 2, 2, 3, 4]) });
      if (isDone || left === 0) return words;
    }
  }

  #argument(slot: string): string {
    const [{ random }, edges] = [this, this.#state.edges?.[slot]];
    if (!KEY_SLOTS.has(slot))
      return edges !== undefined && random.chance(200) ? random.pick(edges) : this.word(slot);
    const usual = random.chance(300) ? this.#keys[0] : random.pick(this.#keys);
    const key = random.chance(slot === 'destination' ? 300 : 100)
      ? random.pick([MISSING, MISSING, FOREIGN])
      : usual;
    if (slot !== 'destination') this.stored = this.#mirror.find(key);
    return key;
  }

  #respelled(words: Words): Words {
    const [{ random }, { args }] = [this, parse(words)];
    const wire = [...reworded(words, random)];
    if (random.chance(600)) return wire;
    for (const option of OVERRIDDEN.find(({ verbs }) => verbs.test(words[0]))?.options ?? []) {
      const [name] = option;
      if (!args.has(name)) continue;
      const earlier = name === 'WEIGHTS' ? [name, ...args.all('weight').fill('7')] : (RIVALS[name] ?? option);
      wire.splice(
        wire.findIndex((word) => word.toUpperCase() === name),
        0,
        ...earlier,
      );
    }
    return wire.with(0, wire[0].replace(/_RO$/, ''));
  }

  /** A malformed number or id, a misspelled keyword, and an option without its value, must be refused. */
  #spoil(words: Words): void {
    const { list } = parse(words).args;
    const places = list.flatMap(({ slot, name }, at) =>
      name === '#' || (slot !== null && name !== 'value' && !KEY_SLOTS.has(slot) && !FREE_SLOTS.test(slot))
        ? at
        : [],
    );
    if (places.length > 0)
      this.#mirror.expect(ANY_ERROR, words.with(this.random.pick(places), this.random.pick(SPOILED_WORDS)));
    for (const [at, { slot, word }] of list.entries()) {
      if (at === 0 || slot !== null || !/^[A-Z]{2}/.test(word)) continue;
      const misspelled = words.with(at, this.random.pick([`${word}Q`, `${word.slice(0, -1)}Q`]));
      if (tryToParse(misspelled) === null) this.#mirror.expect(ANY_ERROR, misspelled);
    }
    const cut = words.slice(0, -1);
    if (places.includes(cut.length) && tryToParse(cut) === null) this.#mirror.expect(ANY_ERROR, cut);
  }

  /** The missing fields that the command names, and another, have expired just now. They may still be stored. */
  #addLapsedFields(words: Words): void {
    const [mirror, key] = [this.#mirror, words[1]];
    if (key === FOREIGN) return;
    const fields = ['lapsed', ...parse(words).args.all('member')].filter(
      (field) => !membersOf(mirror.find(key)).includes(field),
    );
    mirror.expect(1, [
      'HSETEX',
      key,
      'PX',
      '2',
      'FIELDS',
      `${fields.length}`,
      ...fields.flatMap((field) => [field, '7']),
    ]);
    mirror.flush();
    mirror.talk.state.world.advance(LAPSE_MS);
  }
}
