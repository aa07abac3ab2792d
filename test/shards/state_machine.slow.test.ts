/** The rules that a shard's state machine keeps by itself, whatever its callers do. */

import { describe, expect, it } from 'vitest';
import { checkCommit } from '../../sim/database/model_check/commit.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { Draft } from '../../src/kv/drafts/draft.ts';
import { formatPosition, indexIn, parsePosition } from '../../src/kv/requests/position.ts';
import type { Write } from '../../src/kv/requests/request.ts';
import { StateMachine } from '../../src/kv/state_machine.ts';
import { encodeConfiguration, foundingConfiguration } from '../../src/raft/configuration.ts';
import { configurationOf } from '../../src/replica/known_configuration.ts';

const KEY = { bucket: 'default', key: utf8('k') };
const APPEND = { type: 'append', ...KEY, value: utf8('x') } as const;
const PREPARE = {
  type: 'txn-prepare',
  txn: 't',
  home: 0,
  epoch: 0,
  patienceMs: 1,
  waits: false,
  locks: [KEY],
  end: 16_384,
  guards: [],
  points: [APPEND],
} as const;

function newMachine() {
  const empty = {
    peek: () => null,
    iterator: () => ({ nextWithin: () => 'end', records: 0, close() {}, [Symbol.dispose]() {} }),
  };
  const store = new Draft(empty as never);
  const machine = new StateMachine(store);
  const apply = (write: Write, timeMs = 1) =>
    machine.applyWrite(machine.appliedIndex + 1, { timeMs, write }, 'wanted');
  return { machine, apply, store };
}

describe('a shard', () => {
  it('does not take a session that ended before the first split for a new one', () => {
    const { apply } = newMachine();
    apply({ type: 'session-open', idleMs: 1000 });
    apply({ type: 'session-write', session: 1, number: 1, write: APPEND });
    apply({ type: 'tick' }, 5000);
    apply({ type: 'shard-adopt', first: 0 });
    // A lagging node still sees the session as open.
    expect(
      apply({ type: 'shard-session-write', session: 1, number: 1, openIndex: 2, write: APPEND }),
    ).toMatchObject({ reason: 'session-unproven' });
  });

  it("does not take its parent's members for its own", () => {
    const { machine, apply, store } = newMachine();
    const [founders, parents] = [[], [{ id: 1, address: 'a:1', identity: 0 }]].map(foundingConfiguration);
    const sources = { stateMachine: machine, store: store as never, founders, shard: { first: 5 } };
    apply({ type: 'shard-adopt', first: 0 });
    machine.applyConfiguration(2, encodeConfiguration(parents));
    expect(configurationOf(sources)).toEqual(founders);
    apply({ type: 'shard-adopt', first: 5 });
    expect(configurationOf(sources)).toEqual(parents);
  });

  it('executes a prepared write once on a replica that answers nobody', () => {
    const { machine, apply } = newMachine();
    apply({ type: 'shard-adopt', first: 0 });
    apply({ type: 'set', ...KEY, value: utf8('old') });
    machine.applyWrite(3, { timeMs: 1, write: PREPARE }, 'not-wanted');
    expect(machine.touchedBytes).toBe(0);
    apply({ type: 'txn-finish', txn: 't', commits: true });
    expect(apply({ type: 'get-delete', ...KEY })).toEqual({ type: 'value', value: utf8('oldx') });
  });

  it('never prepares a transaction that it has reported as aborted', () => {
    const { apply } = newMachine();
    apply({ type: 'shard-adopt', first: 0 });
    expect(apply({ type: 'txn-inquire', txn: 't', epoch: 0 })).toEqual({ type: 'flag', value: false });
    expect(apply(PREPARE)).toEqual({ type: 'count', count: 1 });
    expect(apply({ type: 'txn-commit', txn: 't', others: [], result: { type: 'ok' } })).toEqual({
      type: 'nothing',
    });
  });

  it('executes a committed write as it was prepared, although its key has expired since', () => {
    const { machine, apply } = newMachine();
    apply({ type: 'shard-adopt', first: 0 });
    apply({
      type: 'set-if',
      ...KEY,
      value: utf8('old'),
      condition: { type: 'always' },
      expiry: { type: 'at', ms: 100 },
      answer: 'status',
    });
    expect(apply({ ...PREPARE, points: [APPEND, { type: 'persist', ...KEY }] }, 50)).toMatchObject({
      results: [{ count: 4 }, { count: 1 }],
    });
    apply({ type: 'tick' }, 200);
    expect(apply(APPEND, 200)).toMatchObject({ reason: 'locked' });
    apply({ type: 'txn-finish', txn: 't', commits: true }, 300);
    expect(machine.read({ type: 'get', ...KEY }, 0)).toEqual({ type: 'value', value: utf8('oldx') });
  });
});

describe('a position', () => {
  it('gives its index to the parts of a range, and none to a wider one', () => {
    const text = '0-99@7,200-16383@9';
    const position = parsePosition(text) ?? [];
    expect(formatPosition(position)).toBe(text);
    const ranges = [
      [0, 50],
      [300, 400],
      [100, 200],
      [0, 150],
    ];
    expect(ranges.map(([first, end]) => indexIn(position, { first, end }))).toEqual([
      7,
      9,
      'none',
      'narrower',
    ]);
  });

  it.each(['', '5', '0-16384@1', '9-3@1', '0-5@1,5-9@1', '0-5@', '0-5@-1', '0-5@1,', ' 0-5@1'])(
    'is not %j',
    (text) => {
      expect(parsePosition(text)).toBeNull();
    },
  );
});

it.each([
  { transactions: 1, faults: 1, suspicions: 1 },
  { transactions: 2, faults: 0, suspicions: 0 },
])(
  'the commit over several shards holds in every order of events: %j',
  (bounds) => {
    const { violation, endings } = checkCommit(bounds);
    expect(violation).toBeNull();
    expect(endings[bounds.transactions]).toBeGreaterThan(0);
  },
  60_000,
);

it.each<[string, string, Write, number]>([
  ['another key was written', 'success', { ...APPEND, key: utf8('other') }, 2],
  ['the key was written', 'failure', APPEND, 2],
  ['the key was deleted', 'failure', { type: 'get-delete', ...KEY }, 2],
  ['its bucket was dropped', 'failure', { type: 'drop-bucket', bucket: KEY.bucket }, 2],
  ['the key has expired, and is not swept', 'failure', { ...APPEND, key: utf8('other') }, 100],
  ['the key has expired, and is swept', 'failure', { type: 'tick' }, 100],
])('if %s, a checked read ends in %s', (_what, branch, write, timeMs) => {
  const { machine, apply } = newMachine();
  apply({ type: 'shard-adopt', first: 0 });
  apply({
    type: 'set-if',
    ...KEY,
    value: utf8('v'),
    condition: { type: 'always' },
    expiry: { type: 'at', ms: 50 },
    answer: 'status',
  });
  const since = machine.appliedIndex;
  apply(write, timeMs);
  expect(
    machine.read(
      { type: 'txn-read', bucket: KEY.bucket, keys: [], since, points: [{ type: 'get', ...KEY }] },
      0,
    ),
  ).toMatchObject({ branch });
});
