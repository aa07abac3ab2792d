/** A visit's connection in the driver protocol. No engine hides an error from it, repeats its calls or gives credit for it. */

import { type Command, wordsOf } from '../../../sim/database/explore/talks/helpers/commands.ts';
import { between } from '../../../sim/database/explore/talks/talk.ts';
import {
  bytesOf,
  ErrorReply,
  type Expected,
  Refusal,
  type Reply,
  textOf,
} from '../../../sim/database/model/reply.ts';
import { encode } from '../../../sim/database/world/audit/wire.ts';
import type { Endpoint } from '../../../sim/env/network/endpoint.ts';
import type { Fields, OperationInit } from '../../../src/client/driver/engine/requests.ts';
import {
  ChangeType,
  ErrorCode,
  RelayStatus,
  type Response,
  type Result,
  type Value,
} from '../../../src/wire/envelopedb_pb.ts';
import { FrameReader, PREAMBLE, RESPONSE_BYTES_MAX } from '../../../src/wire/frame_reader.ts';
import { decodeResponse, encodeRequest, type RequestInit } from '../../../src/wire/messages.ts';
import { ANSWER_MS, BUCKET, SILENCE_MS, USER, type Visit } from './visit.ts';

/** A message's fields, as an object that can be spread. */
export type Plain<Init> = Exclude<Init, { readonly $typeName: string }>;
export type Body = NonNullable<Plain<RequestInit>['body']>;
export type Terms = Omit<Plain<RequestInit>, 'body'>;
export type DriverCase = readonly [body: Body, expected: Expected, terms?: Terms];
type OperationKind = NonNullable<Plain<OperationInit>['kind']>;

export const LOGIN = { user: USER, password: bytesOf('any') };
export const PING: Body = { case: 'ping', value: {} };
export const GET: OperationKind = { case: 'get', value: {} };
export const INVALID = new Refusal('INVALID:');
export const DENIED = new Refusal('DENIED:');
export const REVISION = between(1, Number.MAX_SAFE_INTEGER);
/** A result is the list of `ok`, `value`, `revision` and `number`. */
export const [NO, YES, WRITTEN] = [
  [0, '', 0, 0],
  [1, '', 0, 0],
  [1, '', REVISION, 0],
];

export function step(key: string, kind: OperationKind, bucket = BUCKET): OperationInit {
  return { bucket, key: bytesOf(key), kind };
}

export function operation(key: string, kind: OperationKind, bucket = BUCKET): Body {
  return { case: 'operation', value: step(key, kind, bucket) };
}

export function command(words: Command, waitMs = 0): Body {
  return { case: 'command', value: { bucket: BUCKET, words: wordsOf(words).map(bytesOf), waitMs } };
}

/** @param commands Separated by semicolons. */
export function relay(commands: string, fields: Plain<Fields<'relay'>> = {}): Body {
  return {
    case: 'relay',
    value: { bucket: BUCKET, input: bytesOf(encode(commands.split('; ').map(wordsOf))), ...fields },
  };
}

export function subscription(...names: readonly string[]): Body {
  return { case: 'subscribe', value: { channels: names.map(bytesOf), patterns: names[0].includes('*') } };
}

export class DriverLine {
  readonly endpoint: Endpoint;
  /** The responses that no check has taken yet. */
  readonly unread: Response[] = [];
  readonly #visit: Visit;
  #lastId = 0;

  /** @param hello Null: the caller sends the first request. */
  constructor(
    v: Visit,
    hello: Plain<Extract<RequestInit['body'], { case: 'hello' }>['value']> | null = {},
    entrance = v.entrance,
  ) {
    const frames = new FrameReader();
    this.#visit = v;
    this.endpoint = v.connect(entrance, (bytes) => {
      frames.push(new Uint8Array(bytes));
      for (
        let frame = frames.next(RESPONSE_BYTES_MAX);
        frame instanceof Uint8Array;
        frame = frames.next(RESPONSE_BYTES_MAX)
      ) {
        const response = decodeResponse(frame);
        if (response.id !== 0 || response.body.case !== 'pong') this.unread.push(response);
      }
    });
    this.endpoint.write(PREAMBLE);
    if (hello !== null)
      this.expect({ case: 'hello', value: { version: 1, ...hello } }, [
        1,
        hello.features ?? [],
        hello.user ?? 'default',
        entrance.node,
      ]);
  }

  /** Returns the request's id. */
  send(body: Body, terms: Terms = {}): number {
    const id = terms.id ?? ++this.#lastId;
    this.endpoint.write(encodeRequest({ ...terms, id, body }));
    return id;
  }

  credit(id: number, responses = 1): void {
    this.send({ case: 'credit', value: { responses } }, { id });
  }

  /** Returns when the node has read it. */
  cancel(id: number): void {
    this.send({ case: 'cancel', value: {} }, { id });
    this.expect(PING, 'pong');
  }

  nextBody(id: number, limitMs = ANSWER_MS): Response['body'] {
    const place = (): number => this.unread.findIndex((one) => one.id === id);
    this.#visit.waitFor(`a response to request ${id}`, () => place() >= 0, limitMs);
    return this.unread.splice(place(), 1)[0].body;
  }

  expectNext(id: number, expected: Expected, limitMs = ANSWER_MS): Reply {
    const reply = replyOf(this.nextBody(id, limitMs));
    this.#visit.compare(reply, expected, ['request', `${id}`]);
    return reply;
  }

  expect(...[body, expected, terms]: DriverCase): Reply {
    return this.expectNext(this.send(body, terms), expected);
  }

  /** Sends the requests side by side, in one write. */
  expectAll(table: readonly DriverCase[]): void {
    const firstId = this.#lastId + 1;
    this.endpoint.write(
      Buffer.concat(table.map(([body, , terms]) => encodeRequest({ ...terms, id: ++this.#lastId, body }))),
    );
    for (const [at, [, expected]] of table.entries()) this.expectNext(firstId + at, expected);
  }

  expectSilence(id: number): void {
    this.#visit.state.world.advance(SILENCE_MS);
    this.#visit.compare(
      this.unread.filter((one) => one.id === id).map(({ body }) => replyOf(body)),
      [],
      ['request', `${id}`],
    );
  }

  openSession(idleMs = 0): bigint {
    const [, , , session] = this.expect({ case: 'openSession', value: { idleMs } }, [
      1,
      '',
      0,
      REVISION,
    ]) as number[];
    return BigInt(session);
  }
}

function replyOf(body: Response['body']): Reply {
  const optional = (bytes: Uint8Array | undefined): Reply => (bytes === undefined ? null : textOf(bytes));
  switch (body.case) {
    case 'error': {
      const { code, retryable, mayHaveApplied, message } = body.value;
      return new ErrorReply(
        `${nameIn(ErrorCode, code)}${retryable ? ' retryable' : ''}${mayHaveApplied ? ' in doubt' : ''}: ${message}`,
      );
    }
    case 'welcome':
      return [body.value.version, body.value.features, body.value.user, body.value.nodeId];
    case 'result':
      return resultOf(body.value);
    case 'transaction':
      return [Number(body.value.succeeded), ...body.value.results.map(resultOf)];
    case 'page':
      return [
        body.value.entries.map(({ key, value }) => [textOf(key), optional(value)]),
        optional(body.value.next),
      ];
    case 'changes':
      return [
        body.value.changes.map(({ type, key, value, collection, revision }) => [
          nameIn(ChangeType, type),
          textOf(key),
          textOf(value),
          collection,
          Number(revision),
        ]),
        body.value.position,
      ];
    case 'messages':
      return body.value.messages.map(({ channel, payload }) => `${textOf(channel)} ${textOf(payload)}`);
    case 'hits':
      return body.value.hits.map(({ name, value }) => `${textOf(name)} ${textOf(value)}`);
    case 'reply':
      return typedValueOf(body.value);
    case 'relayed':
      return body.value.status === RelayStatus.UNSPECIFIED
        ? body.value.replies.map(textOf).join('').replaceAll('\r\n', ' ').trim()
        : nameIn(RelayStatus, body.value.status);
    default:
      return body.case ?? null;
  }
}

function nameIn(names: Readonly<Record<string, number>>, value: number): string {
  return Object.keys(names).find((name) => names[name] === value) ?? `${value}`;
}

function resultOf({ ok, value, revision, number }: Result): Reply {
  return [Number(ok), textOf(value), Number(revision), Number(number)];
}

/** Names each kind but those that a reply has itself. */
function typedValueOf({ kind }: Value): Reply {
  if (kind.case === undefined) return null;
  if (kind.case === 'data') return textOf(kind.value);
  if (kind.case === 'integer') return Number(kind.value);
  if (kind.case === 'error') return replyOf(kind);
  if (kind.case === 'list') return kind.value.items.map(typedValueOf);
  return kind.case === 'map' ? ['map', ...kind.value.items.map(typedValueOf)] : `${kind.case} ${kind.value}`;
}
