/**
 * Checks a `History` for linearizability by translating it for `check_calls.ts`.
 *
 * An expiring value may vanish once, at any time after its earliest expiry. That is modelled as a conditional delete of
 * unknown outcome. `sim/database/world/checks/expiry.ts` checks that it does vanish in time.
 *
 * One client's operations on one key take effect in the order of their calls, even in a pipeline. The server promises that,
 * and it keeps the search small.
 */

import { CHECK_DEFAULTS, checkPiece } from './check_calls.ts';
import type { Operation, Part } from './history.ts';
import type { Call, KeyOp, Op, Result } from './model.ts';
import type { Limits } from './search.ts';

export type Verdict =
  | { readonly ok: true; readonly statesVisited: number }
  | {
      readonly ok: false;
      readonly key: string;
      /** The shortest prefix of the key's history, by return time, that is not linearizable. */
      readonly operations: readonly Operation[];
    }
  /** Gave up: neither proven nor refuted. */
  | { readonly ok: null; readonly key: string; readonly statesVisited: number };

/** Operations that happen at equal times are concurrent. */
export function checkLinearizability(history: readonly Operation[], limits: Partial<Limits> = {}): Verdict {
  const verdict = checkPiece(history.flatMap(toCalls), { ...CHECK_DEFAULTS, ...limits, order: 'program' });
  switch (verdict.type) {
    case 'linearizable':
      return { ok: true, statesVisited: verdict.statesVisited };
    case 'gave up':
      return { ok: null, key: verdict.keys.join(' '), statesVisited: verdict.statesVisited };
    case 'not linearizable': {
      const asked = new Map(history.map((operation) => [operation.id, operation]));
      const operations = verdict.calls.flatMap(({ id, return: returned }) => {
        const operation = asked.get(id);
        if (operation === undefined) return [];
        return returned === null ? { ...operation, returnedAt: null, result: null } : operation;
      });
      return { ok: false, key: verdict.keys.join(' '), operations };
    }
  }
}

/** Translates an operation into a call, plus a second call for its expiry if it has one. */
export function toCalls(operation: Operation): Call[] {
  const { id, key, argument, expiry } = operation;
  const call = toCall(operation);
  if (expiry === undefined) return [call];
  const op: Op = {
    type: 'transaction',
    guards: [{ key, expected: argument ?? '' }],
    steps: [{ type: 'delete', key }],
  };
  const name = -1 - id;
  return [
    call,
    { id: name, process: name, call: expiry.earliestAt, return: null, op, result: { type: 'unknown' } },
  ];
}

export function toCall(operation: Operation): Call {
  const { id, client, invokedAt, returnedAt } = operation;
  const hasResult = returnedAt !== null && operation.isNarrowed !== true;
  const result: Result = hasResult ? resultOf(operation) : { type: 'unknown' };
  // Program order does not hold for a request whose connection broke.
  const isInOrder = operation.isNarrowed !== true && operation.isRepeated !== true;
  const process = isInOrder ? client : -1 - id;
  return { id, process, call: invokedAt, return: returnedAt, op: opOf(operation), result };
}

export function opOf({ kind, key, argument, expected, guard, parts = [] }: Operation): Op {
  const value = argument ?? '';
  switch (kind) {
    case 'set':
      return { type: 'write', key, value };
    case 'cas':
      return { type: 'cas', key, expected: expected ?? null, value };
    case 'setnx':
      return { type: 'set-if', key, value, when: 'absent' };
    case 'increment':
      return { type: 'increment', key, by: Number(argument) };
    case 'mget':
      return { type: 'mget', keys: parts.map((part) => part.key) };
    case 'mset':
      return {
        type: 'transaction',
        guards: [],
        steps: parts.map((part) => ({ type: 'write', key: part.key, value: part.value ?? '' })),
      };
    case 'txn':
    case 'exec':
      return { type: 'transaction', guards: guard === undefined ? [] : [guard], steps: parts.map(stepOf) };
    case 'drop':
      return {
        type: 'transaction',
        guards: [],
        steps: parts.map((part) => ({ type: 'delete', key: part.key })),
      };
    case 'scan':
      return { type: 'scan', prefix: bucketOf(key), from: null, to: null, limit: null };
    case 'append':
    case 'getset':
      return { type: kind, key, value };
    case 'get':
      return { type: 'read', key };
    case 'delete':
    case 'exists':
      return { type: kind, key };
  }
}

function stepOf({ key, value }: Part): KeyOp {
  return value === null ? { type: 'read', key } : { type: 'write', key, value };
}

/** Keys are named `bucket/key`. */
function bucketOf(key: string): string {
  return key.slice(0, key.indexOf('/') + 1);
}

function resultOf({ kind, key, result, results = [], entries = [], parts = [] }: Operation): Result {
  switch (kind) {
    case 'set':
    case 'delete':
    case 'append':
    case 'mset':
    case 'drop':
      return { type: 'ok' };
    case 'mget':
      return { type: 'ok', value: results };
    case 'scan':
      return { type: 'ok', value: entries.map(([name, value]) => [bucketOf(key) + name, value] as const) };
    case 'txn':
    case 'exec': {
      if (result === '0') return { type: 'fail' };
      const steps = parts.map(
        ({ value }, at): Result =>
          value === null ? { type: 'ok', value: results[at] ?? null } : { type: 'ok' },
      );
      return { type: 'ok', value: steps };
    }
    case 'cas':
    case 'setnx':
      return { type: result === '1' ? 'ok' : 'fail' };
    case 'increment':
      return { type: 'ok', value: Number(result) };
    case 'getset':
    case 'get':
      return { type: 'ok', value: result };
    case 'exists':
      return { type: 'ok', value: result === '1' };
  }
}
