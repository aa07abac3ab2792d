/** The expiry of hash fields. The family has the other commands of hashes too, so that they meet fields with an expiry. */
import { type Draws, type Family, read, write } from '../command.ts';
import { type Database, TimedFields } from '../database.ts';
import type { Expected } from '../reply.ts';
import type { Arguments } from '../syntax.ts';
import { expiriesOf, HASHES, hashOf, saveHash } from './hashes.ts';
import { EXPIRY_SLOTS, expiryIn, TRANSFERS } from './keys.ts';

const NEVER = Number.POSITIVE_INFINITY;
const FIELDS = 'FIELDS #(member...)';
const PAIR = '(member content)';
const TIMES = 'EX seconds|PX ms|EXAT atSeconds|PXAT atMs';

export const FIELD_EXPIRY: Family = {
  name: 'timed-hash',
  type: 'hash',
  slots: { ...HASHES.slots, ...EXPIRY_SLOTS, atMs: drawTime },
  commands: [
    write(
      `(HEXPIRE key seconds|HPEXPIRE key ms|HEXPIREAT key atSeconds|HPEXPIREAT key atMs) [NX|XX|GT|LT] ${FIELDS}`,
      expire,
    ),
    write(`HPERSIST key ${FIELDS}`, expire),
    read(`(HTTL|HPTTL|HEXPIRETIME|HPEXPIRETIME) key ${FIELDS}`, readExpiries),
    write(`HGETEX key [${TIMES}|PERSIST] ${FIELDS}`, getAndExpire),
    write(`HGETDEL key ${FIELDS}`, getAndExpire),
    write(
      `HSETEX key [FNX|FXX] [${TIMES}|KEEPTTL] FIELDS (1 ${PAIR}|3 ${PAIR} ${PAIR} ${PAIR})`,
      setAndExpire,
    ),
    ...HASHES.commands,
    ...TRANSFERS,
  ],
};

/** Often the expiry of a field, so that GT and LT meet equal times. */
function drawTime(draws: Draws): string {
  const content = draws.stored?.content;
  const times = content instanceof TimedFields ? [...content.expiries.values()] : [];
  return times.length > 0 && draws.random.chance(250)
    ? `${draws.random.pick(times)}`
    : EXPIRY_SLOTS.atMs(draws);
}

/** A hash that one command changes, field by field. */
class Edit {
  readonly fields: Map<string, string>;
  readonly nowMs: number;
  readonly #expiries: Map<string, number>;
  readonly #save: () => void;
  #isChanged = false;

  constructor(args: Arguments, db: Database) {
    this.fields = new Map(hashOf(args, db));
    this.nowMs = db.nowMs(args.one('key'));
    this.#expiries = expiriesOf(args, db);
    this.#save = () => saveHash(args, db, this.fields, this.#expiries);
  }

  expiryOf(field: string): number {
    return this.#expiries.get(field) ?? NEVER;
  }

  setExpiry(field: string, atMs: number): void {
    this.#isChanged = true;
    if (atMs <= this.nowMs) this.fields.delete(field);
    if (atMs === NEVER || atMs <= this.nowMs) this.#expiries.delete(field);
    else this.#expiries.set(field, atMs);
  }

  end(answer: Expected): Expected {
    if (this.#isChanged) this.#save();
    return answer;
  }
}

function expire(args: Arguments, db: Database): Expected {
  const edit = new Edit(args, db);
  const after = expiryIn(args, db, args.one('key')) ?? NEVER;
  const codes = args.all('member').map((field) => {
    const before = edit.expiryOf(field);
    const conditions = { NX: before === NEVER, XX: before !== NEVER, GT: after > before, LT: after < before };
    if (!edit.fields.has(field)) return -2;
    if (before === NEVER && after === NEVER) return -1;
    if (Object.entries(conditions).some(([option, holds]) => args.has(option) && !holds)) return 0;
    edit.setExpiry(field, after);
    return edit.fields.has(field) ? 1 : 2;
  });
  return edit.end(codes);
}

function readExpiries(args: Arguments, db: Database): Expected {
  const edit = new Edit(args, db);
  const verb = args.list[0].word;
  const inUnit = (ms: number): number => Math.ceil(ms / (verb.startsWith('HP') ? 1 : 1000));
  return args.all('member').map((field) => {
    if (!edit.fields.has(field)) return -2;
    const atMs = edit.expiryOf(field);
    if (atMs === NEVER) return -1;
    return verb.endsWith('TTL')
      ? inUnit(Math.max(0, atMs - edit.nowMs))
      : db.pointOf(args.one('key'), atMs, inUnit);
  });
}

function getAndExpire(args: Arguments, db: Database): Expected {
  const edit = new Edit(args, db);
  const after = args.has('HGETDEL') ? 0 : expiryIn(args, db, args.one('key'));
  const values = args.all('member').map((field) => {
    const value = edit.fields.get(field) ?? null;
    const isPersisted = args.has('PERSIST') && edit.expiryOf(field) !== NEVER;
    if (value !== null && (after !== null || isPersisted)) edit.setExpiry(field, after ?? NEVER);
    return value;
  });
  return edit.end(values);
}

function setAndExpire(args: Arguments, db: Database): Expected {
  const edit = new Edit(args, db);
  const [fields, values] = [args.all('member'), args.all('content')];
  if (fields.some((field) => args.has(edit.fields.has(field) ? 'FNX' : 'FXX'))) return 0;
  for (const [at, field] of fields.entries()) {
    edit.fields.set(field, values[at]);
    edit.setExpiry(
      field,
      args.has('KEEPTTL') ? edit.expiryOf(field) : (expiryIn(args, db, args.one('key')) ?? NEVER),
    );
  }
  return edit.end(1);
}
