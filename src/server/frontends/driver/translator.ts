/**
 * Translates a driver's typed requests into commands of the table, and their results into responses. The frequent ones
 * become requests directly, and the others go through the table's parsers. Rights and statistics are those of the other protocols.
 */

import { assert } from '../../../base/assert.ts';
import { utf8 } from '../../../codec/bytes.ts';
import { INTEGER_MAX } from '../../../kv/integer.ts';
import { isPoint, isPointWrite, isWrite, operationOf } from '../../../kv/operations/operation.ts';
import { plainPut } from '../../../kv/requests/plain_put.ts';
import {
  type Condition,
  DEFAULT_BUCKET,
  DEFAULT_MAX_AGE_MS,
  type Expiry,
  type Guard,
  type Point,
  type ReadLevel,
} from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import {
  checkKeys,
  checkValue,
  type Invalid,
  invalid,
  parseName,
  tooManyWords,
  WORDS_MAX,
} from '../../../protocol/arguments.ts';
import {
  ask,
  type ClientCommand,
  type CommandContext,
  type Commands,
  type FoundCommand,
  type ProtocolLimits,
} from '../../../protocol/command.ts';
import { makeCommand, understand } from '../../../protocol/command_table.ts';
import { deadlineOf } from '../../../protocol/deadlines.ts';
import { commandAfterDefect } from '../../../protocol/defects.ts';
import { withConsistency } from '../../../protocol/read_level.ts';
import type * as wire from '../../../wire/envelopedb_pb.ts';
import { Comparison, ReadLevel as WireLevel } from '../../../wire/envelopedb_pb.ts';
import type { Body } from '../calls/errors.ts';
import type { Meaning } from './meaning.ts';
import { getBody, hitsBody, putBody, resultOf, valuesBody } from './responses.ts';

const TRANSACTION_PARTS_MAX = 10_000;
const COMPARISONS = new Map<number, Extract<Guard, { type: 'revision' }>['is']>([
  [Comparison.UNSPECIFIED, '='],
  [Comparison.NOT_EQUAL, '!='],
  [Comparison.LESS, '<'],
  [Comparison.GREATER, '>'],
]);
/** These depend on the order of a connection's commands, or change what its other callers would see. */
const CONNECTION_COMMAND =
  /^(multi|exec|discard|watch|unwatch|use|select|group|consistency|errors|reset|quit|auth|hello|session|monitor)$/;

type Word = Uint8Array | string | number | bigint;

/** Ends the translation of a request that is wrong. */
class Refused {
  readonly command: Invalid;

  constructor(command: Invalid) {
    this.command = command;
  }
}

export class Translator {
  readonly #context: CommandContext & { bucket: string; used: FoundCommand[] };
  readonly #rows = new Map<string, FoundCommand>();

  constructor(limits: ProtocolLimits, commands: Commands) {
    this.#context = { commands, bucket: DEFAULT_BUCKET, used: [], ...limits };
  }

  /** Returns null for a body that is no single call. */
  translate({ body, consistency }: wire.Request): Meaning | null {
    this.#context.used = [];
    try {
      switch (body.case) {
        case 'operation': {
          const { kind } = body.value;
          const respond =
            kind.case === 'get' ? getBody : kind.case === 'put' ? putBody : bodyOfResult(kind.case);
          return this.#meaning(ask(this.#withNextExpiry(this.#operation(body.value))), respond, consistency);
        }
        case 'transaction':
          return this.#transaction(body.value);
        case 'getMany':
          this.#useBucket(body.value.bucket);
          if (body.value.keys.length >= WORDS_MAX) refuse(tooManyWords(String(body.value.keys.length + 1)));
          return this.#meaning(this.#parse('MGET', body.value.keys), valuesBody, consistency);
        case 'vectorSearch':
          return this.#meaning(this.#search(body.value), hitsBody, consistency);
        case 'command':
          return this.#meaning(this.#command(body.value), null, consistency);
        default:
          return null;
      }
    } catch (error) {
      return this.#refusal(error);
    }
  }

  /**
   * The meaning of a read that a stream makes.
   * @param keys The keys and prefixes in it, whose length is checked.
   */
  read(
    { verb, bucket, keys }: { verb: string; bucket: string; keys: readonly Uint8Array[] },
    consistency: wire.Consistency | undefined,
    make: (bucket: string, parse: (...words: Word[]) => ClientCommand) => ClientCommand,
    respond: (result: Result) => Body,
  ): Meaning {
    this.#context.used = [];
    try {
      const name = this.#useBucket(bucket);
      refuseIf(checkKeys(keys, this.#context));
      const command = make(name, (...words) => this.#parse(verb, words));
      this.#context.used = [this.#row(verb)];
      return this.#meaning(command, respond, consistency);
    } catch (error) {
      return this.#refusal(error);
    }
  }

  subscription({ channels, patterns }: wire.Subscribe): Meaning {
    this.#context.used = [];
    try {
      return this.#meaning(
        this.#parseWords([utf8(patterns ? 'PSUBSCRIBE' : 'SUBSCRIBE'), ...channels]),
        null,
      );
    } catch (error) {
      return this.#refusal(error);
    }
  }

  #meaning(command: ClientCommand, respond: Meaning['respond'], consistency?: wire.Consistency): Meaning {
    return { command: atLevel(command, consistency), used: this.#context.used, respond };
  }

  #refusal(error: unknown): Meaning {
    const command = error instanceof Refused ? error.command : commandAfterDefect(error, this.#context);
    return this.#meaning(command, null);
  }

  #operation({ bucket: name, key, kind }: wire.Operation): Point {
    const bucket = this.#useBucket(name);
    switch (kind.case) {
      case 'get':
        this.#useKey('GET', key);
        return { type: 'get-revision', bucket, key };
      case 'put':
        return this.#put(bucket, key, kind.value);
      case 'exists':
        this.#useKey('EXISTS', key);
        return { type: 'exists', bucket, keys: [key] };
      case 'delete':
        this.#useKey('DEL', key);
        return { type: 'delete', bucket, keys: [key] };
      case 'increment':
        this.#useKey('INCRBY', key);
        return { type: 'add', bucket, key, by: kind.value.by };
      case 'expire':
        return kind.value.ttlMs === 0n
          ? this.#point('PERSIST', key)
          : this.#point('PEXPIRE', key, kind.value.ttlMs);
      case 'timeToLive':
        return this.#point('PTTL', key);
      case 'jsonGet':
        this.#useKey('JGET', key);
        return { type: 'json-get', bucket, key, path: kind.value.path, keepsQuotes: true };
      case 'jsonSet':
        return this.#point('JSET', key, kind.value.path, kind.value.json);
      case 'jsonDelete':
        return this.#point('JDEL', key, kind.value.path);
      case 'vectorAdd': {
        const { element, vector, attributes } = kind.value;
        const options = attributes.length === 0 ? [] : ['SETATTR', attributes];
        return this.#point('VADD', key, 'FP32', packed(vector), element, ...options);
      }
      case 'vectorRemove':
        return this.#point('VREM', key, kind.value.element);
      case 'revision':
        this.#useKey('EXISTS', key);
        return { type: 'revisions', bucket, keys: [key] };
      case 'edit':
        return this.#edit(kind.value.words);
      default:
        return refuse(invalid('the operation is missing, or this node does not know it'));
    }
  }

  /** A hash keeps its revision when a field expires, so a driver's guard also needs the time of that. */
  #withNextExpiry(point: Point): Point {
    if (point.type !== 'revisions') return point;
    return { ...point, type: 'watch', since: null, withTimes: true };
  }

  #put(bucket: string, key: Uint8Array, { value, ttlMs, condition }: wire.Put): Point {
    this.#useKey('SET', key);
    refuseIf(checkValue(value, this.#context));
    const put = plainPut(bucket, key, value);
    if (ttlMs === 0n && condition.case === undefined) return put;
    const expiry = ttlMs === 0n ? put.expiry : this.#expiryAfter(ttlMs);
    return {
      ...put,
      condition: this.#condition(condition),
      expiry,
    };
  }

  #expiryAfter(ttlMs: bigint): Expiry {
    const expiry = ttlMs > INTEGER_MAX ? null : deadlineOf('after', Number(ttlMs), this.#context);
    return expiry ?? refuse(invalid(`the time to live of ${ttlMs} ms is too long`));
  }

  #condition(condition: wire.Put['condition']): Condition {
    switch (condition.case) {
      case 'ifRevision':
        return { type: 'revision', revision: revisionOf(condition.value) };
      case 'ifValue':
        refuseIf(checkValue(condition.value, this.#context));
        return { type: 'value', value: condition.value };
      case 'ifExists':
        return { type: condition.value ? 'present' : 'absent' };
      default:
        return { type: 'always' };
    }
  }

  #transaction(asked: wire.Transaction): Meaning {
    const context = this.#context;
    context.used.push(this.#row('TXN'));
    const parts = asked.guards.length + asked.success.length + asked.failure.length;
    if (parts > TRANSACTION_PARTS_MAX)
      refuse(
        invalid(`the transaction has ${parts} guards and operations, the limit is ${TRANSACTION_PARTS_MAX}`),
      );
    const guards = asked.guards.map((guard) => this.#guard(guard));
    const [success, failure] = [asked.success, asked.failure].map((operations) =>
      operations.map((operation) => this.#operation(operation)),
    );
    context.used = [...new Set(context.used)];
    const respond = (result: Result): Body => {
      // A client that reuses a lane's number gets the stored answer of another request.
      const { branch, results } =
        result.type === 'transaction' ? result : { branch: 'failure' as const, results: [] };
      const values = results.map((one, at) => resultOf(asked[branch][at]?.kind.case, one));
      return { case: 'transaction', value: { succeeded: branch === 'success', results: values } };
    };
    return this.#meaning(ask({ type: 'transaction', guards, success, failure }), respond);
  }

  #guard({ bucket: name, key, comparison, operand, untilMs }: wire.Guard): Guard {
    const bucket = this.#useBucket(name);
    refuseIf(checkKeys([key], this.#context));
    const is = COMPARISONS.get(comparison);
    if (untilMs > 0n) {
      if (operand.case !== 'revision' || is !== '=' || untilMs > Number.MAX_SAFE_INTEGER)
        return refuse(invalid("a guard's time needs an equal revision, and is at most 2^53 - 1"));
      return { type: 'timed', bucket, key, revision: revisionOf(operand.value), untilMs: Number(untilMs) };
    }
    if (operand.case === 'revision' && is !== undefined)
      return { type: 'revision', bucket, key, is, revision: revisionOf(operand.value) };
    if (operand.case !== 'value' || (is !== '=' && is !== '!='))
      return refuse(invalid('a guard compares a revision, or tests whether a value is equal or not'));
    refuseIf(checkValue(operand.value, this.#context));
    return { type: 'value', bucket, key, is, value: operand.value };
  }

  #search({ bucket, source, vector, count, filter, effort, exact }: wire.VectorSearch): ClientCommand {
    this.#useBucket(bucket);
    const query = ['FP32', packed(vector)];
    const options = [
      ...(count === 0 ? [] : [source.case === 'key' ? 'COUNT' : 'K', count]),
      ...(filter === '' ? [] : ['FILTER', filter]),
      ...(effort === 0 ? [] : ['EF', effort]),
      ...(exact ? ['TRUTH'] : []),
    ];
    if (source.case === 'key')
      return this.#parse('VSIM', [source.value, ...query, 'WITHSCORES', 'WITHATTRIBS', ...options]);
    if (source.case === 'index')
      return this.#parse('VSEARCH', [source.value, 'VECTOR', ...query, ...options]);
    return invalid('a vector search needs a key or an index');
  }

  #edit(words: readonly Uint8Array[]): Point {
    const command = this.#parseWords(words);
    if (command.verb === 'invalid') refuse(command);
    if (command.verb === 'ask' && command.waitMs === 0 && isPointWrite(command.request))
      return command.request;
    return refuse(invalid('an edit is a command that writes named keys and does not wait'));
  }

  #parseWords(words: readonly Uint8Array[]): ClientCommand {
    const context = this.#context;
    if (words.length === 0) return invalid('the command has no words');
    if (words.length > WORDS_MAX) return tooManyWords(String(words.length));
    // Not every parser checks its words, because the RESP parser does.
    for (const word of words) refuseIf(checkValue(word, context));
    return makeCommand(words[0], words.slice(1), context);
  }

  #command({ bucket, words, waitMs }: wire.Command): ClientCommand {
    const context = this.#context;
    this.#useBucket(bucket);
    const command = this.#parseWords(words);
    const found = context.used.find(({ name }) => CONNECTION_COMMAND.test(name));
    if (found !== undefined)
      return invalid(`${found.verb} needs a connection of its own: use the driver's options and methods`);
    if (command.verb === 'task' && command.name.endsWith('subscribe'))
      return invalid(`${context.used[0].verb} needs a connection of its own: use the driver's subscribe`);
    if (command.verb !== 'ask' || command.waitMs === 0) return command;
    if (command.request.type === 'feed') return invalid("FEED cannot wait here: use the driver's feed");
    // "Now" would be later at each repeat, so entries could be skipped.
    if (
      waitMs > 0 &&
      isPoint(command.request) &&
      operationOf(command.request).anchor(command.request) !== null
    )
      return invalid("a driver cannot wait after '$': give the id of the last entry");
    if (waitMs > 0) return { ...command, waitMs: Math.min(command.waitMs, waitMs) };
    return invalid(`${context.used[0].verb} cannot wait here: use a collection's method that waits`);
  }

  #point(verb: string, ...words: readonly Word[]): Point {
    const command = this.#parse(verb, words);
    if (command.verb === 'invalid') refuse(command);
    assert(command.verb === 'ask' && isPoint(command.request), 'an operation names its key', { verb });
    return command.request;
  }

  #parse(verb: string, words: readonly Word[]): ClientCommand {
    const args = words.map((word) => (word instanceof Uint8Array ? word : utf8(String(word))));
    return understand(this.#row(verb), args, this.#context);
  }

  #useKey(verb: string, key: Uint8Array): void {
    const { used } = this.#context;
    // A push to an empty array would make room for 17.
    if (used.length === 0) this.#context.used = [this.#row(verb)];
    else used.push(this.#row(verb));
    if (key.length > this.#context.keyBytes) refuseIf(checkKeys([key], this.#context));
  }

  #useBucket(name: string): string {
    const context = this.#context;
    if (name === context.bucket) return context.bucket;
    const parsed = name === '' ? DEFAULT_BUCKET : parseName('bucket', utf8(name));
    if (typeof parsed !== 'string') refuse(parsed);
    context.bucket = parsed;
    return parsed;
  }

  #row(verb: string): FoundCommand {
    let found = this.#rows.get(verb);
    if (found === undefined) {
      found = this.#context.commands.find(utf8(verb)) ?? refuse(invalid(`unknown command '${verb}'`));
      this.#rows.set(verb, found);
    }
    return found;
  }
}

function bodyOfResult(kind: wire.Operation['kind']['case']): (result: Result) => Body {
  return (result) => ({ case: 'result', value: resultOf(kind, result) });
}

function refuse(command: Invalid): never {
  throw new Refused(command);
}

function refuseIf(command: Invalid | null): void {
  if (command !== null) refuse(command);
}

function revisionOf(revision: bigint): number {
  if (revision > Number.MAX_SAFE_INTEGER) refuse(invalid(`revision ${revision} is above 2^53 - 1`));
  return Number(revision);
}

/** The command with this read level, unless it writes or names a level itself. */
function atLevel(command: ClientCommand, consistency: wire.Consistency | undefined): ClientCommand {
  if (consistency === undefined || consistency.level === WireLevel.UNSPECIFIED) return command;
  if (command.verb !== 'ask' || isWrite(command.request) || command.request.readLevel !== undefined)
    return command;
  const { level, maxAgeMs, minRevision } = consistency;
  if (level !== WireLevel.LEASE && level !== WireLevel.STALE)
    refuse(invalid(`this node does not know read level ${level}`));
  const readLevel: ReadLevel =
    level === WireLevel.LEASE
      ? { consistency: 'lease' }
      : {
          consistency: 'stale',
          maxAgeMs: maxAgeMs || DEFAULT_MAX_AGE_MS,
          minRevision: revisionOf(minRevision),
          answer: 'plain',
        };
  return { ...command, request: withConsistency(readLevel, command.request) };
}

/** A vector as the blob of `FP32`. */
function packed(vector: readonly number[]): Uint8Array {
  const view = new DataView(new ArrayBuffer(4 * vector.length));
  for (let at = 0; at < vector.length; at++) view.setFloat32(4 * at, vector[at], true);
  return new Uint8Array(view.buffer);
}
