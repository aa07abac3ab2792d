/** Scripts that rely on Lua 5.3 keep working. Each reply here is the one that they got when all scripts ran in it. */
import { expect, it } from 'vitest';
import { format } from '../../sim/database/world/clients/dialect.ts';
import { type LuaRunner, SAME_THREAD } from '../../src/script/lua_runner.ts';
import { oneLine } from '../redis/transcript.ts';
import { ServerRig } from '../server/rig.ts';

let runs = 0;
const luaRunner: LuaRunner = {
  run: (...args) => {
    runs++;
    return SAME_THREAD.run(...args);
  },
};
const rig = new ServerRig(3, { luaRunner });
const client = rig.connect(rig.leader());
const ask = (...words: string[]): string => oneLine(client.askUntilAnswered(format(words, 'resp')));
const lua = String.raw;

it.each([
  [
    lua`return {'\x41\x311', "\u{e9}\u{1F600}", #'\u{D800}', 'a\z   b', '\49\z 2'}`,
    '*5 $3 A11 $6 é😀 :3 $2 ab $2 12',
  ],
  [
    lua`return {'\\x41', [[\x41]], [=[']]\z]=], "'\x41"} -- it's "\x4`,
    lua`*4 $4 \x41 $4 \x41 $5 ']]\z $2 'A`,
  ],
  ["--[[ ' ]] return 'a\\z\n  b\\\nc\\x41'", '$5 ab\ncA'],
  ['local t = table.pack(1, nil, 3) return {t.n, table.unpack({4, 5})}', '*3 :3 :4 :5'],
  [
    'return {table.move({1, 2, 3}, 1, 2, 2), table.move({1, 2, 3}, 2, 3, 1), table.move({7}, 1, 1, 1, {})}',
    '*3 *3 :1 :1 :2 *3 :2 :3 :3 *1 :7',
  ],
  [
    "return {math.type(1.5), math.type('1') == nil, math.tointeger(3), math.tointeger(3.5) == nil, math.ult(1, -1)}",
    '*5 $5 float :1 :3 :1 :1',
  ],
  ['return {math.maxinteger, math.mininteger}', '*2 :2147483647 :-2147483648'],
  [
    'return {math.log(8, 2), math.log(1000, 10), math.log(81, 3) + 0.5, math.atan(1, -1) * 100}',
    '*4 :3 :3 :4 :235',
  ],
  [
    "return {('a'):rep(3, ','), ('a'):rep(0, ','), string.rep(1, '2'), #('abc'):rep(1001.5, '-')}",
    '*4 $5 a,a,a $0  $2 11 :4003',
  ],
  ['return {xpcall(function(a, b) return a + b end, error, 1, 2)}', '*2 :1 :3'],
  ["assert(false, redis.error_reply('MINE no'))", '-MINE'],
  [
    lua`return {('a b'):match('%g+'), (('a b'):gsub('%G', '_')), ('a b'):match('[%g ]+'), ('%g'):find('%g', 1, true), (('%g'):find('%%g'))}`,
    '*5 $1 a $3 a_b $3 a b :1 :1',
  ],
  [
    lua`return {(('a\0b'):gsub('\0', '-')), ('a\0b'):match('[^\0]+$'), (('\0\1a'):gsub('[\x00-\x1f]', '')), ('a\0b'):gmatch('\0(.)')()}`,
    '*4 $3 a-b $1 b $1 a $1 b',
  ],
  ["return select('#', unpack({}, 1, 15000))", ':15000'],
  [lua`return ('a\x001b'):match('a\x001(.)')`, '$1 b'],
  [
    "local z = string.char(1 - 1) local s = 'a' .. z .. ')b' return {s:gsub(z .. '.', '-'), s:gmatch(z .. '.(.)')(), s:find('.' .. z), (s:find(z .. ')'))}",
    '*4 $3 a-b $1 b :1 :2',
  ],
  ["return ('a b'):match('%' .. 'g+')", '$1 a'],
  [lua`return (('\0\1'):gsub('[\0-\0]', ''):byte())`, ':1'],
  [
    "return select(2, pcall(function() string.match(nil, '%g') end)):sub(1, 41)",
    "$41 user_script:1: bad argument #1 to 'match'",
  ],
  ["return {tostring(redis.log(0, 'x')), tostring(redis.setresp(2))}", '*2 $3 nil $3 nil'],
  [
    "local p, n = setmetatable({}, {__index = {'a', 'b'}}), 0 for _ in ipairs(p) do n = n + 1 end return {n, unpack(p, 1, 1), table.concat(p, '-', 1, 2), table.unpack(p, 2, 2)}",
    '*4 :2 $1 a $3 a-b $1 b',
  ],
  [
    "local n = 0 local p = setmetatable({}, {['__newindex'] = function(t, k, v) n = n + 1 rawset(t, k, v) end}) table.insert(p, 'b') table.insert(p, 1, 'c') table.insert(p, 'a') table.sort(p) return {n, table.remove(p, 1), table.remove(p), #p, p[1]}",
    '*5 :3 $1 a $1 c :1 $1 b',
  ],
  ["return table.remove(setmetatable({}, {__index = {'a'}}), 1)", '$1 a'],
  ["return 'no _ENV or __eq here' -- nor __len", '$20 no _ENV or __eq here'],
  ["local arg = 1 --[[ function(key, ...) ]] return 'function(...)' and arg", ':1'],
])('Lua 5.1 runs %s', (source, reply) => {
  runs = 0;
  expect(ask('EVAL', source, '0')).toBe(reply);
  expect(runs).toBe(0);
});

it.each([
  ['return {7 // 2, 6 & 3, 6 | 1, 6 ~ 3, ~0, 1 << 4, 256 >> 4}', '*7 :3 :2 :7 :5 :-1 :16 :16'],
  [
    "local n = 0 for i = 1, 4 do if i == 2 then goto continue end n = redis.call('echo', n + i) ::continue:: end return n",
    '$1 8',
  ],
  ['for i = 1, 2 do break; local never end ;; return 1', ':1'],
  ['local f = tostring local s = f\n(1) return s', '$1 1'],
  ['return [[a[[b]]', '$4 a[[b'],
  ['local _ENV = {x = 5} return x', ':5'],
  ['return #setmetatable({}, {__len = function() return 3 end})', ':3'],
  [
    'for k in pairs(setmetatable({}, {__pairs = function() return next, {a = 1} end})) do return k end',
    '$1 a',
  ],
  ['return setmetatable({}, {__lt = function() return true end}) < 1', ':1'],
  ["local arg = 'mine' local function f(...) return arg end return f()", '$4 mine'],
  ["local function f(arg, ...) return arg end return f('a', 'b')", '$1 a'],
  ["local cmd, --[[ its ]] arg = 'x', 'y' local function g(...) return arg end return g()", '$1 y'],
  ["for _, arg in ipairs({'a'}) do return (function(...) return arg end)(1) end", '$1 a'],
  ['local function arg() return 1 end return (function(...) return arg() end)()', ':1'],
  ["return #setmetatable({}, {['__len'] = function() return 3 end})", ':3'],
  [
    "return {2^31 // 1 + 1 .. '', cjson.encode({1 // 1}), bit.bor(1, 2), redis.pcall('nonsense').err:sub(1, 3)}",
    '*4 $10 2147483649 $3 [1] :3 $3 ERR',
  ],
])('the deprecated interpreter runs %s', (source, reply) => {
  expect(ask('EVAL', source, '0')).toBe(reply);
  expect(ask('EVALSHA', ask('SCRIPT', 'LOAD', source).slice(-40), '0')).toBe(reply);
});

it('blames the real mistake in a source with the syntax of Lua 5.3', () => {
  const compile = (source: string) => client.askUntilAnswered(format(['EVAL', source, '0'], 'resp'));
  expect(compile('local x = 7 // 2 return (x')).toContain("')' expected near <eof>");
  expect(compile("local x = '//' return (x")).toContain("')' expected near '<eof>'");
});
