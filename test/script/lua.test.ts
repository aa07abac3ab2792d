/** A script that pauses must behave like one that does not. This depends on rarely used paths of fengari. */
import { describe, expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { TooLongInPlace } from '../../src/kv/evaluation.ts';
import { finish } from '../../src/kv/work.ts';
import { OK } from '../../src/protocol/reply.ts';
import { type Share, WHOLE } from '../../src/script/budget.ts';
import { runLua, runLuaInSlices } from '../../src/script/lua.ts';
import '../../src/kinds/index.ts';

describe('a script on the main thread', () => {
  const jobOf = (source: string) =>
    ({ action: 'run', source: utf8(source), keys: [], args: [utf8('ann')], seed: 1 }) as const;
  const job = jobOf(`
    local t = {3, 1, 2, name = ARGV[1], unpack({4, 5})}
    table.sort(t, function(a, b) return a < b end)
    local text = ('a b'):gsub('%a', function(c) return select(2, pcall(redis.call, 'ping')).ok .. c end)
    local _, why = xpcall(function() return missing end, function(e) return #e > 0 and 'handled' end)
    local joined = setmetatable({}, {__concat = function(_, s) return s:upper() end}) .. 'x' .. #t + 1
    for word in text:gmatch('%a+') do pcall(function(...) t[#t + 1] = select('#', ...) error(word) end, unpack(t)) end
    return {cjson.encode({t[1], t.name}), text, why, joined, t, string.format('%5.1f', 2)}`);
  const inSlices = (share: Partial<Share>, run = job) =>
    runLuaInSlices(run, () => OK, { ...WHOLE, ...share });

  const OBJECTS = `local meta = {}
    for _, name in ipairs({'add', 'sub', 'mul', 'div', 'mod', 'pow', 'unm', 'len', 'index', 'call'}) do
      meta['__' .. name] = function(a, b) local n = #name return n + #type(b) end
    end
    function meta.__concat(a, b) return type(a) .. type(b) end
    function meta.__lt(a, b) return a.n < b.n end
    function meta.__eq(a, b) return a.n == b.n end
    function meta.__newindex(t, k, v) rawset(t, k, v + 1) end
    local function new(n) return setmetatable({n = n}, meta) end
    local a, b = new(1), new(2) `;

  it.each([
    fromUtf8(job.source),
    `${OBJECTS} a.x = 1 return {a + 1, 1 - a, a * b, a / 2, a % 2, a ^ 2, -a, #a, a.y, a.x, a(1), #'ab' + a}`,
    `${OBJECTS} return {'x' .. a, a .. 'x' .. 'y', 'x' .. 'y' .. a .. b .. 1 .. 2, 1 .. a .. 2}`,
    `${OBJECTS} local r = {} for _, x in ipairs({a, b, new(1)}) do
      r[#r + 1] = tostring(a < x) .. tostring(a <= x) .. tostring(a >= x) .. tostring(a == x) .. tostring(a ~= x)
      if x <= a then r[#r + 1] = 1 else r[#r + 1] = 2 end end return r`,
    'local function up(n, i) if i < n then return i + 1, i * i end end local r = {} for i, s in up, 4, 0 do r[i] = s end return r',
    "local function f(n, ...) if n == 0 then return ... end return f(n - 1, n, ...) end return {select('#', f(5)), f(60)}",
    'local n = 0 for i = 1, 300 do pcall(function() pcall(error) n = n + 1 error({}) end) end return n',
    'local function f() return 1 + f() end local ok, why = pcall(f) for i = 1, 9 do end return why',
    "return {xpcall(function() xpcall(error, error) for i = 1, 9 do end error('late', 0) end, string.upper)}",
    'local keep pcall(function() local n = 5 keep = function() return n end error() end) local m = 6 return keep()',
    'pcall(error) local t = nil return t.field',
  ])('gives the same result and step count when it pauses before every instruction: %#', (source) => {
    const { end, result, steps } = runLua(jobOf(source), () => OK);
    for (const pauseSteps of [1, 7, WHOLE.pauseSteps]) {
      const sliced = finish(inSlices({ pauseSteps }, jobOf(source)));
      expect(sliced).toMatchObject({ end, result });
      expect(sliced.steps / steps).toBeCloseTo(1, 1);
    }
    expect(end).toBe(source.endsWith('t.field') ? 'failed' : 'returned');
  });

  it('leaves the interpreter intact at whichever step it is aborted', () => {
    const whole = finish(inSlices({}));
    for (let steps = 0; steps < whole.steps - 1; steps += 3) {
      expect(() => finish(inSlices({ steps }))).toThrow(TooLongInPlace);
      expect(finish(inSlices({}))).toEqual(whole);
    }
  });

  it('is aborted when another script takes the interpreter during a pause', () => {
    const paused = inSlices({ pauseSteps: 50 });
    paused.next();
    expect(finish(inSlices({ pauseSteps: 50 })).end).toBe('returned');
    expect(() => finish(paused)).toThrow(TooLongInPlace);
  });

  it.each([
    '',
    'pcall(error) ',
  ])('is aborted when it raises an error that pcall can catch only on a worker thread: %j', (before) => {
    const failing = jobOf(`${before}return pcall(unpack, {}, 2^31, 2^31 + 1)`);
    expect(() => finish(inSlices({}, failing))).toThrow(TooLongInPlace);
    expect(runLua(failing, () => OK).end).toBe('returned');
  });
});
