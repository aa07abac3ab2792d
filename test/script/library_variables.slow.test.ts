/** A library's variables last for one call, so a call that changes one is reported. */

import { expect, it } from 'vitest';
import { utf8 } from '../../src/codec/bytes.ts';
import { OK } from '../../src/protocol/reply.ts';
import { scriptOfLibrary } from '../../src/script/library_source.ts';
import { runLua } from '../../src/script/lua.ts';
import { ShardRig } from '../shards/rig.ts';

const libraryWith = (body: string): string => `#!lua name=lib
local count, text, unset, flag, ratio = 0, 'a', nil, false, 0.5
local cache, list, config = {}, {1, 2, 3}, {limits = {max = 1}}
local json, format = cjson, string.format
config.self = config
local function bump() count = count + 1 end
local module = {bump = bump}
local object = setmetatable({}, {__index = {seen = {}}})
local nextId = (function() local id = 0 return function() id = id + 1 end end)()
redis.register_function('f', function(keys, args) ${body} end)`;

it.each([
  ['count = count + 1', 'count'],
  ["text = 'b' unset = 1 flag = true ratio = 0.25", 'text unset flag ratio'],
  ['module.bump()', 'count'],
  ['nextId()', 'id'],
  ['cache.key = 1', 'cache'],
  ['table.insert(list, 4)', 'list'],
  ['list[1], list[2] = list[2], list[1]', 'list'],
  ['config.limits.max = 2', 'config'],
  ['object.seen.key = true', 'object'],
  ['config = nil return collectgarbage()', 'config'],
  ["bump() error('failed')", 'count'],
  ['local count = 1 count = count + #list args[1] = config', undefined],
  ["bump() count = 0 text = 'a'", undefined],
  ['for i = 4, 99 do list[i] = i end for i = 4, 99 do list[i] = nil end', undefined],
  ["redis.call('SET', format('%d', count), json.encode(list)) return collectgarbage()", undefined],
])('%s changes %s', (body, names) => {
  const source = utf8(scriptOfLibrary(libraryWith(body)));
  const { end, lost } = runLua({ action: 'run', source, keys: [], args: [utf8('f')], seed: 0 }, () => OK);
  expect([end, lost?.names.join(' ')]).toEqual([body.includes('error') ? 'failed' : 'returned', names]);
});

it('the node warns once, and names the library and the variable', () => {
  const warnings: unknown[] = [];
  const rig = new ShardRig(1, {
    logger: { log: (level, event, fields) => level === 'warn' && warnings.push({ event, ...fields }) },
  });
  const replies = rig
    .client()
    .pipeline(['FUNCTION', 'LOAD', libraryWith('bump() return count')], 'FCALL f 0', 'FCALL f 0');
  expect(replies).toEqual(['lib', 1, 1]);
  expect(warnings).toMatchObject([{ event: 'library-variable-lost', library: 'lib', variable: 'count' }]);
});
