/**
 * Where RedisJSON 8.8's rules differ from those of old log entries. No Redis here has the module, so today's answers follow its source.
 * The old answers must never change.
 */
import { describe, expect, it } from 'vitest';
import { answerOfReply } from '../../../sim/database/spec/answer.ts';
import { type ClientReply, ReplyReader } from '../../../src/client/reply_reader.ts';
import { runPoint } from '../../../src/kv/operations/operation.ts';
import type { Point } from '../../../src/kv/requests/request.ts';
import { isWork } from '../../../src/kv/slices.ts';
import { finish } from '../../../src/kv/work.ts';
import { plainAnswer } from '../../../src/protocol/answer.ts';
import { writeReply } from '../../../src/protocol/reply_writer.ts';
import { ShardRig } from '../../shards/rig.ts';
import { memoryKeys } from '../collection/memory_keys.ts';
import { type OldRules, oldRequest, request } from './document_log.ts';

const rig = new ShardRig(1);
const client = rig.client();
const { keys } = memoryKeys();

/** The reply, and the document afterwards if it has changed. */
function outcome(json: string, command: string): unknown[] {
  const [, reply, after] = client.pipeline(['SET', 'k', json], `JSON.${command}`, 'GET k');
  return after === json ? [reply] : [reply, after];
}

/** The same for a log entry. */
function oldOutcome(rules: OldRules, json: string, command: string): unknown[] {
  const logged = oldRequest(`JSON.${command}`.split(' '), rules);
  const [, reply, after] = [request(['SET', 'k', json]), logged, request(['GET', 'k'])].map(applied);
  return after === json ? [reply] : [reply, after];
}

function applied(point: Point): unknown {
  const started = runPoint(keys, point);
  const reader = new ReplyReader();
  reader.push(writeReply(plainAnswer(isWork(started) ? finish(started) : started), 2));
  const reply = reader.next() as ClientReply;
  return reply.type === 'error' ? `-${reply.text}` : answerOfReply(reply);
}

const POSTS = '[{"id":1,"tags":["red"]},{"id":2,"tags":["blue","red"]}]';
const BAD_PATH = expect.stringMatching(/^-ERR invalid path/);
type Row = [json: string, command: string, before: unknown[], after: unknown[]];

const CORRECTIONS: Row[] = [
  [POSTS, 'GET k $[?(@.tags[*]=="red")].id', ['[1]'], ['[1,2]']],
  [POSTS, 'MGET k $[?("red"==@.tags.*)].id', [['[1]']], [['[1,2]']]],
  [POSTS, 'ARRLEN k $[?(@.tags[*]=~"^b")].tags', [[]], [[2]]],
  [POSTS, 'DEL k $[?(@.tags[*]!="red")]', [1, '[{"id":1,"tags":["red"]}]'], [0]],
  ['[[1,5],[0,1]]', 'NUMINCRBY k $[?(@.*>$[1].*)][0] 1', ['[]'], ['[2,1]', '[[2,5],[1,1]]']],
  ['[["ab"],["x","b"]]', 'GET k $[0][?(@=~$[1].*)]', ['[]'], ['["ab"]']],
  ['{"n":5}', 'CLEAR k $.n[?(@>1)]', [1, '{"n":0}'], [0]],
  ['[true,false]', 'GET k $[?(@>false)]', ['[]'], ['[true]']],
  ['[[1],null]', 'GET k $[?(@>=@)]', ['[[1],null]'], ['[null]']],
  ['["😀"]', 'GET k $[?(@>"\uff00")]', ['[]'], ['["😀"]']],
  ['[{"a":1}]', 'GET k $[?(@a==1)].a', [BAD_PATH], ['[1]']],
  ['[7,8]', 'GET k $[-3]', ['[]'], ['[7]']],
  ['[7,8]', `GET k $[1:${'9'.repeat(30)}]`, [BAD_PATH], ['[8]']],
  ['{"pen":1}', 'DEL k $.pen', [1, '{}'], [1, null]],
  ['[1,2]', 'FORGET k $[*]', [2, '[]'], [2, null]],
  ['{"cart":{"pen":1}}', 'MERGE k $.cart.pen null', ['OK', '{"cart":{}}'], ['OK', '{"cart":{"pen":null}}']],
  ['{}', 'MERGE k $.a {"b":null}', ['OK', '{"a":{}}'], ['OK', '{"a":{"b":null}}']],
  ['{"a":1}', 'SET k $.* 2 NX', [null], ['-ERR wrong static path']],
  ['{"a":[1]}', 'MSET k $.a 0 k $.a[0] 2', ['-ERR array index out of range'], ['OK', '{"a":0}']],
  ['{"a":1}', 'MSET k $.b 2 k $.* 3 k $.b 4', ['OK', '{"a":3,"b":4}'], ['OK', '{"a":3,"b":2}']],
  ['[[1],[2]]', 'ARRPOP k .*', ['2', '[[],[]]'], ['1', '[[],[]]']],
];

it.each(CORRECTIONS)(
  'on %s, %s follows RedisJSON, but not in an entry of release 1.0',
  (json, command, before, after) => {
    expect(outcome(json, command)).toEqual(after);
    expect(oldOutcome('default', json, command)).toEqual(after);
    expect(oldOutcome('first', json, command)).toEqual(before);
  },
);

const MEMBERS = '{"a":1,"b":2,"c":3,"d":4}';
const SPELLED = '[1.50,1E2,1e+30,-0,"\\u00e9\\/\\n"]';
const SPELLINGS: Row[] = [
  ['0', `SET k $ ${SPELLED}`, ['OK', SPELLED], ['OK', '[1.5,100.0,1e30,-0.0,"é/\\n"]']],
  ['0', 'SET k $ 1e999', ['OK', '1e999'], ['-ERR number out of range']],
  ['1e20', 'NUMMULTBY k . 10', ['1e+21', '1e+21'], ['1e21', '1e21']],
  [MEMBERS, 'DEL k $["b","a"]', [2, '{"c":3,"d":4}'], [2, '{"d":4,"c":3}']],
  [
    MEMBERS,
    'MERGE k $ {"a":null,"e":5,"b":null}',
    ['OK', '{"c":3,"d":4,"e":5}'],
    ['OK', '{"d":4,"e":5,"c":3}'],
  ],
  ['{}', 'GET k .a', ["-ERR Path '$.a' does not exist"], ['-ERR Path does not exist']],
  [
    '{}',
    'ARRLEN k',
    [expect.stringMatching(/array but found object$/)],
    ['-ERR Path does not exist or not an array'],
  ],
];

it.each(SPELLINGS)(
  'on %s, %s has the spelling of Redis, but not in an entry without `answers`',
  (json, command, before, after) => {
    expect(outcome(json, command)).toEqual(after);
    expect(oldOutcome('default', json, command)).toEqual(before);
    expect(oldOutcome('first', json, command)).toEqual(before);
  },
);

describe('arithmetic on integers of 64 bits without a sign', () => {
  const [json, command] = ['[18446744073709551614]', 'NUMINCRBY k [0] 1'];
  const exact = ['18446744073709551615', '[18446744073709551615]'];

  it('is exact', () => expect(outcome(json, command)).toEqual(exact));

  it('rounds in an entry of `--answers redis`', () =>
    expect(oldOutcome('redis', json, command)[0]).toBe('1.8446744073709552e19'));
});

it.each([
  ['{}', 'DEL k $.a', [0]],
  ['{"a":{"b":1}}', 'DEL k $.a.b', [1, '{"a":{}}']],
  ['[1]', 'CLEAR k', [1, '[]']],
  ['[1]', 'ARRPOP k', ['1', '[]']],
  ['{"a":1}', 'MERGE k $ {"a":null}', ['OK', '{}']],
  ['{"format":[1],"b":2}', 'GET k format b', ['{"format":[1],"b":2}']],
  ['{"format":[1]}', 'ARRPOP k format 0', ['1', '{"format":[]}']],
])('on %s, %s does the same by all rules', (json, command, same) =>
  expect([outcome(json, command), oldOutcome('first', json, command)]).toEqual([same, same]),
);

describe('an option of RedisJSON', () => {
  it.each([
    ['[3,2.5,"a"]', 'NUMPOWBY k $.* 2', ['[9,6.25,null]', '[9,6.25,"a"]']],
    ['4', 'NUMPOWBY k . -0.5', ['0.5', '0.5']],
    ['3', 'NUMPOWBY k . 99999999999', ['-ERR result is not a number']],
    ['0', 'SET k $ [[1,3.14159],3.14159] XX FPHA fp16', ['OK', '[[1.0,3.14],3.14159]']],
    ['0', 'SET k $ [7e4] FPHA FP16', ['-ERR value out of range for F16']],
    ['[[1,"a"]]', 'ARRPOP k FORMAT EXPAND $', [[[1, 'a']], '[]']],
  ])('on %s, %s works', (json, command, after) => expect(outcome(json, command)).toEqual(after));

  it.each([
    ['SET k $ 1 FPHA FP8', 'invalid FPHA type'],
    ['SET k $ 1 FPHA', 'wrong number of arguments'],
    ['SET k $ 1 NX XX', 'syntax error'],
    ['MERGE k $ 1 NX', 'syntax error'],
    ['SET k $ 1 FORMAT BSON', 'send the value as JSON'],
    ['GET k FORMAT STRINGS', 'wrong reply format'],
    ['ARRPOP k FORMAT EXPAND .', 'only with FORMAT STRINGS'],
  ])('%s is refused', (command, why) =>
    expect(outcome('[0]', command)).toEqual([expect.stringContaining(why)]),
  );

  it('FORMAT EXPAND1 answers a list of texts for each path', () =>
    expect(outcome('[[1],"a"]', 'GET k FORMAT EXPAND1 $.* .x')).toEqual([[['[1]', '"a"'], []]]));

  it.each([
    ['GET k FORMAT EXPAND $[0]', [[[['a', [1, 2], 'b', ['c', []]]]]]],
    ['ARRPOP k FORMAT EXPAND $', [[['a', [1, 2], 'b', ['c', []]]], '[]']],
  ])("%s keeps an object's arrays nested in RESP2", (command, expected) =>
    expect(outcome('[{"a":[1,2],"b":{"c":[]}}]', command)).toEqual(expected),
  );

  it("FORMAT EXPAND answers in RESP3's types", () => {
    const client = rig.client();
    client.pipeline('HELLO 3', 'JSON.SET k $ {"a":[true,1.5,null]} FORMAT JSON');
    client.send('JSON.GET k FORMAT EXPAND $');
    rig.run(50);
    expect(client.raw.take().replaceAll('\r\n', ' ')).toBe('*1 *1 %1 $1 a *3 #t ,1.5 _ ');
  });
});

it('a script gets the arrays of an expanded object inlined', () => {
  client.ask(['SET', 'k', '{"a":[1,2],"b":{"c":[]}}']);
  const source = "return redis.call('JSON.GET', KEYS[1], 'FORMAT', 'EXPAND', '$')";
  expect(client.ask(['EVAL', source, '1', 'k'])).toEqual([[['a', 1, 2, 'b', ['c']]]]);
});
