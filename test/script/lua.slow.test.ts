/** Lua 5.1 itself: pauses, aborts and repeatability. Commands are answered by the test. */
import { describe, expect, it } from 'vitest';
import { fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import { TooLongInPlace } from '../../src/kv/evaluation/evaluation.ts';
import { cancel, finish, type Work } from '../../src/kv/work.ts';
import { bulkReply, errorReply, type Reply, replyOf } from '../../src/protocol/reply.ts';
import { Budget, type Share, WHOLE } from '../../src/script/budget.ts';
import { IN_PLACE } from '../../src/script/interpreter.ts';
import { type LuaEnding, type LuaJob, runLua, runLuaInSlices } from '../../src/script/lua.ts';
import { Machine } from '../../src/script/sandbox/machine.ts';
import '../../src/kinds/index.ts';

function jobOf(source: string): LuaJob {
  return { action: 'run', source: utf8(source), keys: [], args: [utf8('ann')], seed: 1 };
}

function answer([verb, word]: readonly Uint8Array[]): Reply {
  if (fromUtf8(verb) === 'fail') return errorReply('failed');
  if (fromUtf8(verb) !== 'list') return bulkReply(word);
  return replyOf(['0', Array.from({ length: Number(fromUtf8(word)) }, (_none, n) => `key:${n}`)]);
}

function inSlices(source: string, share: Share = WHOLE): Work<LuaEnding> {
  function* call(words: readonly Uint8Array[]): Work<Reply> {
    yield 'wait';
    return answer(words);
  }
  return runLuaInSlices(jobOf(source), { share, call, callAtOnce: answer });
}

const whole = (source: string): LuaEnding => runLua(jobOf(source), answer);

const MIXED = `
  local t = {3, 1, 2, name = redis.call('echo', ARGV[1]), unpack({4, 5})}
  table.sort(t, function(a, b) return redis.call('echo', a) < redis.call('echo', b) end)
  local text = ('a b'):gsub('%a', function(c) return select(2, pcall(redis.call, 'fail')) .. c end)
  for i = 1, 200 do t[i] = cjson.decode(cjson.encode({i, redis.call('echo', text)}))[2] .. i end
  return t`;

describe('a script on the main thread', () => {
  it.each([
    [MIXED, 'returned', 201],
    ["return {redis.pcall('fail').err, redis.call('list', 3), redis.pcall({}).err}", 'returned', 2],
    ["redis.call('echo', 1) redis.call('fail') return 1", 'failed', 2],
    ["return {pcall(redis.call, 'echo', 1), xpcall(function() redis.call('fail') end, type)}", 'returned', 0],
    ["return setmetatable({}, {__index = function(_, k) return redis.call('echo', k) end}).a", 'returned', 0],
    ["for v in function() return redis.call('echo', 'a') end do return v end", 'returned', 0],
    ["return coroutine.wrap(function() return redis.call('echo', 'a') end)()", 'returned', 0],
    ["redis.call('echo', 1) coroutine.yield('echo', 2)", 'failed', 1],
  ])(
    'pauses at the commands where Lua can, and ends as it does without pauses: %#',
    (source, end, pauses) => {
      expect([...inSlices(source)].filter((cost) => cost === 'wait')).toHaveLength(pauses);
      expect(finish(inSlices(source))).toMatchObject({ end, result: whole(source).result });
    },
  );

  it('runs short commands without a pause, until one is due', () => {
    const run = (source: string): Work<LuaEnding> =>
      runLuaInSlices(jobOf(source), { share: IN_PLACE, call: answer, callAtOnce: answer });
    const pauses = (calls: number): number =>
      [...run(`for i = 1, ${calls} do redis.call('echo', i) end`)].length;
    expect(pauses(30)).toBe(pauses(0));
    expect(pauses(5000)).toBeGreaterThan(30);
    expect(finish(run(MIXED)).result).toEqual(whole(MIXED).result);
    expect(finish(run("return #redis.call('list', 50000)[2]")).result).toEqual({
      type: 'integer',
      value: 50_000n,
    });
  });

  it('cancels the command that it waits for when it is cancelled', () => {
    let isOpen = false;
    function* call(): Work<Reply> {
      try {
        isOpen = true;
        for (;;) yield 'wait';
      } finally {
        isOpen = false;
      }
    }
    const work = runLuaInSlices(jobOf("redis.call('scan')"), { share: WHOLE, call, callAtOnce: answer });
    work.next();
    expect(isOpen).toBe(true);
    cancel(work);
    expect(isOpen).toBe(false);
  });

  it('pauses while it takes a long reply', () => {
    const ending = finish(inSlices("return #redis.call('list', 100000)[2]", IN_PLACE));
    expect(ending.result).toEqual({ type: 'integer', value: 100_000n });
  });

  it.each([
    'while true do end',
    "pcall(function() while true do redis.call('echo', 1) end end)",
    "return ('a'):rep(50):find(('a*'):rep(20) .. 'b')",
    "return #('x'):rep(3e7)",
    "return #('x'):rep(1e6):upper()",
    'local t = {} for i = 1, 4e4 do t[i] = -i end table.sort(t)',
    "return #cjson.decode('[' .. ('1,'):rep(1e5) .. '1]')",
    "return #cmsgpack.unpack('\\221\\0\\1\\0\\0' .. ('\\1'):rep(65536))",
    "local s = '\"' .. ('\\\\u00e9'):rep(1e4) .. '\"' return #cjson.decode(s)",
    'local t = {} for i = 1, 100 do t[i] = 0.1 end for i = 1, 50 do cjson.encode(t) end',
    'local t = {} for i = 1, 100 do t[i] = 0.1 end for i = 1, 50 do cmsgpack.pack(t) end',
    "local s = ('x'):rep(1e6) for i = 1, 100 do pcall(struct.unpack, 's', s) end",
    "return struct.size(('b'):rep(1e5))",
    "return loadstring('local a return a' .. (' or a'):rep(1e4))",
  ])('leaves it when it runs long without a pause: %s', (source) => {
    expect(() => finish(inSlices(source, IN_PLACE))).toThrow(TooLongInPlace);
  });

  it('leaves the interpreter intact at whichever step it is aborted', () => {
    const source = `pcall(function() ${MIXED} end) return 1`;
    const { steps: total } = finish(inSlices(source));
    const expected = whole(MIXED);
    for (let steps = 0; steps < total - 1; steps += 53) {
      expect(() => finish(inSlices(source, { ...WHOLE, steps }))).toThrow(TooLongInPlace);
      expect(whole(MIXED)).toEqual(expected);
    }
  });

  it('goes on unharmed when other scripts run during its pause', () => {
    const paused = inSlices(MIXED);
    for (let pauses = 0; pauses < 5; pauses++) {
      paused.next();
      expect(whole("return ('x'):rep(1e5):len()").end).toBe('returned');
    }
    expect(finish(paused).result).toEqual(whole(MIXED).result);
  });

  it('passes on the error of a command, which pcall cannot catch', () => {
    const damage = new Error('damage');
    const fail = (): never => {
      throw damage;
    };
    expect(() => runLua(jobOf("pcall(redis.call, 'get', 'k') return 1"), fail)).toThrow(damage);
  });
});

describe('a run of a script', () => {
  const REVEALING = `
    local set, order = {}, {}
    for i = 1, 50 do set[{}] = i end
    for _, i in pairs(set) do order[#order + 1] = i end
    return {tostring({}), tostring(type), order, tostring(collectgarbage('count')), tostring(os.clock()), math.random(1e9),
      cjson.encode(1 / 3), rawget(math, 1) or 'clean', redis.call('echo', 'x')}`;

  it.each([
    "local t = {} for i = 1, 1e5 do t[i] = {i .. ''} end",
    "collectgarbage('stop') math.randomseed(7) cjson.encode_number_precision(2) redis.setresp(3) table.insert(math, 1)",
    "local s = 'x' while true do s = s .. s end",
    "return ('a'):rep(3e5):find(('a?'):rep(3e5))",
    `for i = 1, 3 do end return 1 --${'x'.repeat(200_000)}`,
  ])('has the same addresses, garbage and steps whatever ran before: %#', (before) => {
    const first = whole(REVEALING);
    expect(first.end).toBe('returned');
    whole(before);
    expect(whole(REVEALING)).toEqual(first);
  });

  it('is the same when the script has to be compiled again', () => {
    const first = whole(REVEALING);
    for (let n = 0; n < 300; n++) whole(`return ${n}`);
    expect(whole(REVEALING)).toEqual(first);
  });
});

it('hands a table to a library in the order of pairs', () => {
  const source = `local t, names = {1, 2, 3, a = 1, b = true, [9] = 1, [-1] = 1, c = 1}, {}
    t[2], t.a = nil
    for key, item in pairs(t) do names[#names + 1] = '"' .. key .. '":' .. tostring(item) end
    return cjson.encode(t) == '{' .. table.concat(names, ',') .. '}'`;
  expect(whole(source).result).toEqual({ type: 'count', count: 1 });
});

describe('long strings', () => {
  it('are cheap to keep when they differ in a few bytes only', () => {
    const source = `local body, t = ('x'):rep(8000), {}
      for i = 1001, 2000 do t[#t + 1] = '{"body":"' .. body .. '","id":' .. i .. '}' end return #t`;
    const { result, steps } = whole(source);
    expect(result).toEqual({ type: 'integer', value: 1000n });
    expect(steps).toBeLessThan(300_000);
  });

  it('are not copied at each level of a nested table', () => {
    const cpuMs = (levels: number): number => {
      const before = process.cpuUsage();
      const source = `local t = {('x'):rep(1e6)} for i = 1, ${levels} do t = {t, 1} end return #cjson.encode(t)`;
      expect(whole(source).result).toEqual({ type: 'integer', value: BigInt(1e6 + 4 + 4 * levels) });
      const { user, system } = process.cpuUsage(before);
      return (user + system) / 1000;
    };
    const flatMs = cpuMs(1);
    expect(cpuMs(900)).toBeLessThan(5 * flatMs + 100);
  });

  it.each([
    "local s, at, n = ('abc\\0'):rep(8192), 1, 0 while at < #s do local v v, at = struct.unpack('s', s, at) n = n + #v end return n",
    "local s, at, n = cmsgpack.pack('abc'):rep(8192), 0, 0 while at ~= -1 do local v at, v = cmsgpack.unpack_one(s, at) n = n + #v end return n",
    "local s, at, n = cmsgpack.pack('abc'):rep(8192), 0, 0 while at ~= -1 do local v at, v = cmsgpack.unpack_limit(s, 1, at) n = n + #v end return n",
  ])('can be unpacked piece by piece: %#', (source) => {
    expect(whole(source).result).toEqual({ type: 'integer', value: 3n * 8192n });
  });
});

it('leaves no bytes of a run in the heap', () => {
  const machine = new Machine(new Budget(), () => 0);
  const image = machine.save();
  const address = machine.allocate(100_000);
  machine.bytes.fill('secret', address, address + 100_000);
  machine.restore(image);
  expect(machine.bytes.includes('secret')).toBe(false);
});
