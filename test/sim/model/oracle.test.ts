/** Plays the cluster's part by hand: `execute` stands for a log entry. The planted bugs test the oracle against the real one. */
import { beforeEach, describe, expect, it } from 'vitest';
import { ErrorReply, type Reply } from '../../../sim/database/model/reply.ts';
import type { Action } from '../../../sim/database/model/request.ts';
import { type Call, Connection } from '../../../sim/database/world/oracle/call.ts';
import { Oracle } from '../../../sim/database/world/oracle/oracle.ts';

let oracle: Oracle;
let failure: string | null;
let nowUs: number;

beforeEach(() => {
  [failure, nowUs] = [null, 0];
  const fail = (message: string) => {
    failure ??= message;
  };
  oracle = new Oracle({ nowUs: () => nowUs, fail, ageFactor: 1 });
});

function send(action: string | Action, connection: Connection | null = null, terms = {}): Call {
  const request = { database: 1, action: typeof action === 'string' ? action.split(' ') : action, ...terms };
  return oracle.begin('call', request, connection);
}

function execute(call: Call): Call {
  oracle.onExecuted(call, { nowMs: () => 0, expiredThroughMs: () => 0, revision: () => 1, chosen: [] });
  return call;
}

const write = (words: string) => execute(send(words));
const answer = (call: Call, reply: Reply) => oracle.onAnswer(call, reply);

it.each([
  ['before', 0, [true, false]],
  ['during', 10, [true, true]],
  ['after', 20, [false, true]],
])('a search %s an upgrade finds a string that holds JSON, or does not', (_when, atUs, areRight) => {
  Object.assign(oracle.indexedStrings, { endingUs: 10, endedUs: 20 });
  write('FT.CREATE values ON JSON STOPWORDS 0 SCHEMA $.a AS T TAG $.n AS N NUMERIC');
  write('SET k {}');
  nowUs = atUs;
  const verdicts = [[1, 'k'], [0]].map((reply) => {
    failure = null;
    answer(send('FT.SEARCH values * NOCONTENT DIALECT 2'), reply);
    return failure === null;
  });
  expect(verdicts).toEqual(areRight);
});

describe('a read', () => {
  it.each([
    ['old', false],
    ['first', true],
    ['second', true],
    ['later', false],
  ])('of the value "%s" is right: %s', (value, isRight) => {
    write('SET k old');
    write('SET k first');
    const read = send('GET k');
    write('SET k second');
    answer(read, value);
    expect(failure === null).toBe(isRight);
  });

  it('must not go back in time on its connection', () => {
    const connection = new Connection();
    const reads = [send('GET k', connection), send('GET k', connection)];
    write('SET k v');
    answer(reads[0], 'v');
    expect(failure).toBeNull();
    answer(reads[1], null);
    expect(failure).toMatch(/was answered null\nthe model answers "v"/);
  });

  it.each([
    [1000, true],
    [20, false],
  ])('with MAXAGE %i may miss a write of 100 ms ago: %s', (level, isRight) => {
    nowUs = 1000;
    write('SET k v');
    nowUs += 100_000;
    answer(send('GET k', null, { level }), null);
    expect(failure === null).toBe(isRight);
  });

  it.each([
    ['KEYS *', ['a'], false],
    ['MGET a b', ['1', null], false],
  ])('%s must not see half of a write across shards', (words, reply, isRight) => {
    oracle.timeline.addBorder(8000);
    const read = send(words);
    write('MSET a 1 b 2');
    answer(read, reply);
    expect(failure === null).toBe(isRight);
  });
});

it('a stale read over several shards does not bind the next one to a moment that one shard has not reached', () => {
  const [connection, level] = [new Connection(), 1000];
  nowUs = 1000;
  oracle.timeline.addBorder(8000);
  ['SET a 1', 'DEL a', 'SET b 2'].forEach(write);
  answer(send('MGET a b', connection, { level }), [null, '2']);
  answer(send('GET a', connection, { level }), '1');
  expect(failure).toBeNull();
});

describe('a write', () => {
  it('is not acknowledged without an entry', () => {
    answer(send('SET k v'), 'OK');
    expect(failure).toMatch(/in no log/);
  });

  it('has the answer of its place in the log', () => {
    const calls = [send('INCR k'), send('INCR k')];
    execute(calls[1]);
    answer(execute(calls[0]), 1);
    expect(failure).toMatch(/the model answers 2/);
  });

  it('executes once', () => {
    execute(write('INCR k'));
    expect(failure).toMatch(/executed twice/);
  });

  it('does not execute after it was refused', () => {
    const call = send('INCR k');
    oracle.onRefused(call, 'no leader');
    execute(call);
    expect(failure).toMatch(/after it was refused/);
  });

  it('of unknown outcome does not execute after a later command of its connection', () => {
    const connection = new Connection();
    const call = send('INCR k', connection);
    oracle.onUnknown(call);
    answer(send('GET k', connection), null);
    expect(failure).toBeNull();
    execute(call);
    expect(failure).toMatch(/took effect after the later/);
  });
});

describe('EXEC', () => {
  function watchAndQueue(...between: string[]): Call {
    const connection = new Connection();
    answer(send({ watch: ['k'] }, connection), 'OK');
    between.forEach(write);
    return send({ multi: [['SET', 'other', 'v']] }, connection);
  }

  it('does not execute after a watched key was created and deleted', () => {
    execute(watchAndQueue('SET k v', 'DEL k'));
    expect(failure).toMatch(/although k had changed/);
  });

  it('is not aborted while its watched key stays as it was', () => {
    write('SET k v');
    answer(watchAndQueue('SET other v'), null);
    expect(failure).toMatch(/no watched key has changed/);
  });
});

describe('a user with limited rights', () => {
  const rules = ['%R~r*', '%W~w*', '~both', '-APPEND'];
  const DENIAL = new ErrorReply('NOPERM');

  it.each([
    ['GET w', true],
    ['GET r', false],
    ['SET w v', false],
    ['SET w v GET', true],
    ['DEL w', true],
    ['COPY r w', false],
    ['RENAME r w', true],
    ['APPEND both v', true],
    ['FLUSHDB', true],
  ])('who sends %s is denied: %s', (words, isDenied) => {
    answer(send(words, null, { rules }), DENIAL);
    expect(failure === null).toBe(isDenied);
  });

  it('scans only the keys that it may read', () => {
    write('MSET r 1 w 2');
    answer(send('KEYS *', null, { rules }), ['r']);
    expect(failure).toBeNull();
    answer(send('KEYS *', null, { rules }), ['r', 'w']);
    expect(failure).toMatch(/the model answers \["r"\]/);
  });

  it('must not execute a MULTI after a WATCH that was denied', () => {
    const connection = new Connection();
    answer(send({ watch: ['w'] }, connection, { rules }), DENIAL);
    expect(failure).toBeNull();
    execute(send({ multi: [['SET', 'w', 'v']] }, connection, { rules }));
    expect(failure).toMatch(/must be refused/);
  });
});
