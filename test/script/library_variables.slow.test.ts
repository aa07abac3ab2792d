/** A library's variables last for one call, so a call that changes one fails, and writes nothing. */

import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { OK } from '../../src/protocol/reply.ts';
import { scriptOfLibrary } from '../../src/script/library_source.ts';
import { runLua } from '../../src/script/lua.ts';
import { keyIn, ShardRig } from '../shards/rig.ts';

const libraryWith = (body: string, more = ''): string => `#!lua name=lib
${more}
local count, text, unset, flag, ratio = 0, 'a', nil, false, 0.5
local cache, list, config = {}, {1, 2, 3}, {limits = {max = 1}}
local json, format = cjson, string.format
config.self = config
local function bump() count = count + 1 end
local module = {bump = bump}
local object = setmetatable({}, {__index = {seen = {}}})
local nextId = (function() local id = 0 return function() id = id + 1 end end)()
redis.register_function('f', function(keys, args) ${body} end)`;

/** The variables that the call's error names. */
function changedBy(library: string): string | undefined {
  const source = utf8(scriptOfLibrary(library));
  const { end, result } = runLua(
    { action: 'run', source, keys: [], args: [utf8('f'), utf8('a')], seed: 0 },
    () => OK,
  );
  if (end === 'returned') return undefined;
  const message = 'message' in result ? result.message : '';
  return /variables? (.*) of the library 'lib'/.exec(message)?.[1].replaceAll(/[',]/g, '') ?? message;
}

const CASES = [
  ['count = count + 1', 'count'],
  ["text = 'b' unset = 1 flag = true ratio = 0.25", 'text unset flag ratio'],
  ['module.bump()', 'count'],
  ['nextId()', 'id'],
  ['cache.key = 1', 'cache'],
  ['table.insert(list, 4)', 'list'],
  ['list[1], list[2] = list[2], list[1]', 'list'],
  ['config.limits.max = 2', 'config'],
  ['object.seen.key = true', 'object'],
  ['table.insert(redis, 1)', 'redis'],
  ['config = nil return collectgarbage()', 'config'],
  ["bump() return redis.error_reply('ERR no')", 'count'],
  ['local count = 1 count = count + #list args[1] = config', undefined],
  ["bump() count = 0 text = 'a'", undefined],
  ['for i = 4, 99 do list[i] = i end for i = 4, 99 do list[i] = nil end', undefined],
  ["redis.call('SET', format('%d', count), json.encode(list)) return collectgarbage()", undefined],
] as const;

it.each(CASES)('%s changes %s', (body, names) => {
  expect(changedBy(libraryWith(body))).toBe(names);
});

it.each(['redis.count = 1', 'redis.call = nil', "rawset(redis, 'count', 1)"])(
  '%s is refused, in a call and while loading',
  (line) => {
    for (const library of [libraryWith(line), libraryWith('', line)])
      expect(changedBy(library)).toContain('Attempt to modify a readonly table');
  },
);

const GENERATORS = `local G = _G
local ids = coroutine.wrap(function() for id = 1, 99 do coroutine.yield(id) end end)
local steps = coroutine.create(function() coroutine.yield() coroutine.yield() coroutine.yield() end)
local words = ('a b c'):gmatch('%a')
ids() coroutine.resume(steps)`;

it.each([
  ['ids()', 'ids'],
  ['coroutine.resume(steps)', 'steps'],
  ['words()', 'words'],
  ['coroutine.wrap(function() bump() coroutine.yield() end)()', 'count'],
  ['collectgarbage() return {type(ids), type(words), coroutine.status(steps)}', undefined],
  ['G.table.remove(args) keys[1] = 1', undefined],
])('with coroutines and iterators, %s changes %s', (body, names) => {
  expect(changedBy(libraryWith(body, GENERATORS))).toBe(names);
});

it("keeps a call's own error", () => {
  expect(changedBy(libraryWith("bump() error('its own')"))).toMatch(/its own/);
});

it('writes nothing: in one shard, across shards, on the thread and in MULTI', () => {
  const rig = new ShardRig(1);
  rig.operate('SHARD SPLIT INTO 2');
  const [one, other] = [keyIn(0, 2), keyIn(1, 2)];
  const body =
    "for i = 1, args[1] or 0 do end for _, key in ipairs(keys) do redis.call('SET', key, 1) end bump()";
  const reader = "redis.register_function{function_name = 'r', callback = bump, flags = {'no-writes'}}";
  const client = rig.client();
  expect(client.ask(['FUNCTION', 'LOAD', `${libraryWith(body)} ${reader}`])).toBe('lib');
  const refused = expect.stringContaining("has changed the variable 'count' of the library 'lib'");
  for (const call of [
    `FCALL f 1 ${one}`,
    `FCALL f 2 ${one} ${other}`,
    `FCALL f 1 ${one} 900000`,
    'FCALL_RO r 0',
  ]) {
    expect(client.ask(call)).toEqual(refused);
    expect(client.pipeline('MULTI', `SET ${other} 1`, call, 'EXEC')[3]).toEqual(refused);
  }
  expect(client.ask(`EXISTS ${one} ${other}`)).toBe(0);
});
