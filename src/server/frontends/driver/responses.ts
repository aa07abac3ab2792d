/** Turns results and replies into the bodies of a driver's responses. */

import { unreachable } from '../../../base/assert.ts';
import { AssertionError } from '../../../base/errors.ts';
import { fromUtf8 } from '../../../codec/bytes.ts';
import { bytesOf, countOf, itemsOf } from '../../../kv/requests/division.ts';
import type { Result } from '../../../kv/requests/result.ts';
import type { Reply } from '../../../protocol/reply.ts';
import { inResp3 } from '../../../protocol/reply.ts';
import type { ResultInit, ValueInit } from '../../../wire/encoders.ts';
import { ChangeType, type Operation } from '../../../wire/envelopedb_pb.ts';
import { type Body, problemOfReply } from '../calls/errors.ts';

const EMPTY: Uint8Array = new Uint8Array(0);
const NO_KEY = -2n;
const CHANGE_TYPES: Readonly<Record<string, ChangeType>> = {
  set: ChangeType.PUT,
  delete: ChangeType.DELETE,
  drop: ChangeType.DROP,
};

export function resultOf(kind: Operation['kind']['case'], result: Result): ResultInit {
  switch (kind) {
    case 'get': {
      const [revision, value] = itemsOf(result);
      return { ok: result.type === 'list', value: bytesIn(value), revision: revisionIn(revision) };
    }
    case 'put':
      return { ok: result.type === 'count', revision: revisionIn(result) };
    case 'revision': {
      const [found] = itemsOf(result);
      if (found?.type !== 'list') return { ok: revisionIn(found) > 0n, revision: revisionIn(found) };
      // The answer of `watch`: for a missing key only an index, and otherwise the revision and the next expiry.
      const [revision, untilMs] = found.items.map(revisionIn);
      return untilMs === undefined ? {} : { ok: true, revision, number: untilMs };
    }
    case 'edit':
      return {};
    case 'increment':
      return { ok: true, number: integerIn(result) };
    case 'timeToLive':
      return integerIn(result) === NO_KEY ? {} : { ok: true, number: integerIn(result) };
    case 'jsonGet':
      return { ok: bytesOf(result) !== null, value: bytesIn(result) };
    default:
      return { ok: result.type === 'ok' || integerIn(result) > 0n };
  }
}

export function getBody(result: Result): Body {
  return { case: 'result', value: resultOf('get', result) };
}

export function putBody(result: Result): Body {
  return { case: 'result', value: resultOf('put', result) };
}

export function valuesBody(result: Result): Body {
  const entries = itemsOf(result).map((item) => ({ value: bytesOf(item) ?? undefined }));
  return { case: 'page', value: { entries } };
}

export function pageBody(result: Result, answer: 'keys' | 'entries'): Body {
  const [next, page] = itemsOf(result);
  const items = itemsOf(page);
  const entries = [];
  for (let at = 0; at < items.length; at++) {
    const key = bytesIn(items[at]);
    entries.push({ key, value: answer === 'keys' ? undefined : (bytesOf(items[++at]) ?? undefined) });
  }
  return { case: 'page', value: { entries, next: bytesOf(next) ?? undefined } };
}

export function changesBody(result: Result): Body {
  const [through, page] = itemsOf(result);
  const changes = itemsOf(page).map((change) => {
    const [revision, word, key, value, typeName] = itemsOf(change);
    const type = CHANGE_TYPES[fromUtf8(bytesIn(word))];
    const isCollection = type === ChangeType.PUT && bytesOf(value) === null;
    return {
      type,
      collection: isCollection ? fromUtf8(bytesIn(typeName)) : '',
      key: bytesIn(key),
      value: bytesIn(value),
      revision: BigInt(countOf(revision)),
    };
  });
  const position = through.type === 'count' ? String(through.count) : fromUtf8(bytesIn(through));
  return { case: 'changes', value: { changes, position } };
}

/** VSIM answers a map from names to score and attributes, VSEARCH a list of key, score and value. */
export function hitsBody(result: Result): Body {
  const items = itemsOf(result);
  const rows =
    result.type === 'map'
      ? items.flatMap((name, at) => (at % 2 === 0 ? [[name, ...itemsOf(items[at + 1])]] : []))
      : items.map(itemsOf);
  const hits = rows.map(([name, score, value]) => ({
    name: bytesIn(name),
    score: score?.type === 'double' ? score.value : 0,
    value: bytesIn(value),
  }));
  return { case: 'hits', value: { hits } };
}

export function wireValueOf(reply: Reply): ValueInit {
  switch (reply.type) {
    case 'simple':
    case 'big-number':
      return { kind: { case: 'text', value: reply.text } };
    case 'verbatim':
      if (typeof reply.text === 'string') return { kind: { case: 'text', value: reply.text } };
      // Only a script names a format, and its bytes may be anything.
      return reply.format === undefined
        ? { kind: { case: 'text', value: fromUtf8(reply.text) } }
        : { kind: { case: 'data', value: reply.text } };
    case 'error':
      return { kind: { case: 'error', value: problemOfReply(reply) } };
    case 'integer':
      return { kind: { case: 'integer', value: BigInt(reply.value) } };
    case 'bulk':
      return reply.value === null ? {} : { kind: { case: 'data', value: reply.value } };
    case 'array':
    case 'set':
      return { kind: { case: 'list', value: { items: reply.items.map(wireValueOf) } } };
    case 'map':
    case 'flat-map':
      return { kind: { case: 'map', value: { items: reply.items.map(wireValueOf) } } };
    case 'by-protocol':
      return wireValueOf(reply[3]);
    case 'pairs':
    case 'pair-map':
      return wireValueOf(inResp3(reply));
    case 'boolean':
      return { kind: { case: 'flag', value: reply.value } };
    case 'double':
      return { kind: { case: 'real', value: reply.value } };
    case 'no-array':
    case 'pushes':
      return {};
    case 'list-head':
      throw new AssertionError("a driver's read is answered whole");
    default:
      return unreachable(reply);
  }
}

function bytesIn(result: Result | undefined): Uint8Array {
  return bytesOf(result) ?? EMPTY;
}

/** A client that reuses a lane's number gets the stored answer of another request, which may be any result. */
function revisionIn(result: Result | undefined): bigint {
  return BigInt(Math.max(0, countOf(result)));
}

function integerIn(result: Result): bigint {
  if (result.type === 'integer') return result.value;
  return BigInt(result.type === 'flag' ? result.value : countOf(result));
}
