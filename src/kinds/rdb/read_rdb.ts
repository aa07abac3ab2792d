/** Reads an RDB file of Redis or Valkey, or a DUMP payload, from its first byte to its checksum. */

import { DEFAULT_LIMITS } from '../../protocol/command.ts';
import { type KeyPart, KeyWrites } from './key_writes.ts';
import { CHECKSUM_BYTES, FIRST_VALKEY_VERSION, Opcode } from './layout.ts';
import { ENDS_EARLY, openPayload } from './payload.ts';
import { MORE, RdbError, RdbInput, type ReadBudget, type Reading, TOO_LONG } from './rdb_input.ts';
import { moduleName, skipModuleItems } from './read_module.ts';
import { readTemplate, type Templates } from './read_template.ts';
import { readValue, type ValueHead } from './read_value.ts';

export type RdbPart =
  | KeyPart
  /** The parts of the next key follow. */
  | { readonly type: 'key'; readonly database: number }
  | { readonly type: 'library'; readonly code: Buffer }
  /** What a module has stored outside of keys, such as search indexes. */
  | { readonly type: 'module-data'; readonly module: string }
  | { readonly type: 'auxiliary'; readonly name: string; readonly value: Buffer };

export const HEADER_BYTES = 9;
const HEADER = /^(?:REDIS(\d{4})|VALKEY(\d{3}))/;
const FIRST_VERSION_WITH_CHECKSUM = 5;
const NO_CHECKSUM = Buffer.alloc(CHECKSUM_BYTES);

export function isRdb(head: Buffer): boolean {
  return HEADER.test(head.toString('latin1', 0, HEADER_BYTES));
}

/** Any version is accepted: what a later one adds is refused where it occurs. @throws RdbError */
export function* readRdb(input: RdbInput, wallMs: () => number): Reading<void, RdbPart> {
  input.beginChecksum();
  const header = HEADER.exec((yield* input.bytes(HEADER_BYTES)).toString('latin1'));
  if (header === null) throw new RdbError('it does not begin like an RDB file');
  const version = Number(header[1] ?? header[2]);
  let database = 0;
  let expiresAtMs: number | null = null;
  let hasMetadata = false;
  const templates: Templates = new Map();
  for (let type = yield* input.byte(); type !== Opcode.end; type = yield* input.byte()) {
    if (type === Opcode.database) database = yield* input.length();
    else if (type === Opcode.expiryMs) expiresAtMs = yield* input.time();
    else if (type === Opcode.expirySeconds) expiresAtMs = 1000 * (yield* input.bytes(4)).readInt32LE();
    else if (type === Opcode.keyMetadata && version < FIRST_VALKEY_VERSION) {
      yield* skipKeyMetadata(input);
      hasMetadata = true;
    } else if (type === Opcode.hashTemplate && version < FIRST_VALKEY_VERSION)
      yield* readTemplate(input, templates);
    // A node evicts no key.
    else if (type === Opcode.noEviction && version < FIRST_VALKEY_VERSION) continue;
    else if (type >= Opcode.keyMetadata) yield* readOther(input, type);
    else {
      const key = yield* input.string();
      const writes = new KeyWrites(key);
      const value = readValue(input, { type, version, expiresAtMs, nowMs: wallMs(), templates }, writes);
      yield { type: 'key', database };
      if (hasMetadata) yield* writes.omit("a module's metadata on it is left out");
      if (key !== TOO_LONG && key.length <= DEFAULT_LIMITS.keyBytes) yield* value;
      else {
        for (const part of value) if (part === MORE) yield part;
        yield* writes.omit('its name is too long (max key bytes)');
      }
      [expiresAtMs, hasMetadata] = [null, false];
    }
  }
  const computed = input.endChecksum();
  if (version < FIRST_VERSION_WITH_CHECKSUM) return;
  const stored = yield* input.bytes(CHECKSUM_BYTES);
  if (!stored.equals(computed) && !stored.equals(NO_CHECKSUM))
    throw new RdbError('its checksum is wrong, so any of its keys may be damaged');
}

function* readOther(input: RdbInput, opcode: number): Reading<void, RdbPart> {
  switch (opcode) {
    case Opcode.auxiliary: {
      const name = (yield* input.string()).toString('latin1');
      return yield { type: 'auxiliary', name, value: yield* input.string() };
    }
    case Opcode.library:
      return yield { type: 'library', code: yield* input.string() };
    case Opcode.moduleData: {
      const module = moduleName(yield* input.exactLength());
      // The first item says when the data is loaded. A module with nothing to keep, such as one without indexes, adds one count.
      if ((yield* skipModuleItems(input)) > 2) yield { type: 'module-data', module };
      return;
    }
    case Opcode.frequency:
      return yield* input.skip(1);
    case Opcode.idle:
      return yield* skipLengths(input, 1);
    case Opcode.sizes:
      return yield* skipLengths(input, 2);
    case Opcode.slotInfo:
      return yield* skipLengths(input, 3);
    case Opcode.keyMetadata:
      throw new RdbError('it was saved while Valkey imported slots: save it again when that has ended');
    default:
      throw new RdbError(`it has the unknown opcode ${opcode}`);
  }
}

function* skipLengths(input: RdbInput, count: number): Reading {
  for (let left = count; left > 0; left--) yield* input.length();
}

/** A count, and for each class 4 bytes of name and version, and a module's items. */
function* skipKeyMetadata(input: RdbInput): Reading {
  for (let left = yield* input.length(); left > 0; left--) {
    yield* input.skip(4);
    yield* skipModuleItems(input);
  }
}

/** Reads what DUMP has answered. @throws RdbError */
export function* readPayload(
  key: Buffer,
  payload: Buffer,
  terms: Pick<ValueHead, 'expiresAtMs' | 'nowMs' | 'revision'>,
  budget?: ReadBudget,
): Generator<KeyPart> {
  const { body, version } = openPayload(payload);
  if (body.length === 0) throw new RdbError(ENDS_EARLY);
  const input = new RdbInput(budget);
  input.push(body.subarray(1));
  const head = { type: body[0], version, ...terms };
  for (const part of readValue(input, head, new KeyWrites(key))) {
    if (part === MORE) throw new RdbError(ENDS_EARLY);
    yield part;
  }
}
