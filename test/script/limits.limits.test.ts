import { describe, expect, it } from 'vitest';
import { format } from '../../sim/database/world/clients/dialect.ts';
import { utf8 } from '../../src/codec/bytes.ts';
import { DEFAULT_SCRIPT_LIMITS } from '../../src/kv/transactions/script_limits.ts';
import { ScriptCache } from '../../src/script/script_cache.ts';
import { ServerRig } from '../server/rig.ts';

/** Lower than the defaults, which an endless script takes many seconds to reach. */
const scriptLimits = {
  ...DEFAULT_SCRIPT_LIMITS,
  stepsMax: 3_000_000,
  readBytesMax: 128 << 20,
  writeBytesMax: 32 << 20,
  scanRecordsMax: 500_000,
};
const rig = new ServerRig(3, { scriptLimits });
const client = rig.connect((rig.leader() % 3) + 1);
const run = (source: string) => client.askUntilAnswered(format(['EVAL', source, '0'], 'resp')).trim();
const MIB = "local s = ('x'):rep(1024):rep(1024) ";

describe('a script', () => {
  it.each([
    ['while true do end', 'steps'],
    ['while true do pcall(function() while true do end end) end', 'steps'],
    ['pcall(error) while true do end', 'steps'],
    ['local function f() while true do end end xpcall(f, f)', 'steps'],
    ['local t = {} while true do t = {t} end', 'memory'],
    ["return ('a'):rep(50):find(('a*'):rep(20) .. 'b')", 'steps'],
    ["return ('a'):rep(3e5):find(('a?'):rep(3e5))", 'stack overflow'],
    ["return ('x'):rep(1e12)", 'memory'],
    ['while true do pcall(coroutine.wrap(function() while true do end end)) end', 'steps'],
    [
      'local m = {__eq = function() while true do end end} return setmetatable({}, m) == setmetatable({}, m)',
      'steps',
    ],
    [
      'local m = {__lt = function(a, b) return a < b end} return setmetatable({}, m) < setmetatable({}, m)',
      'stack overflow',
    ],
    [
      "local m = {__le = function() return ('x'):rep(1e12) end} return setmetatable({}, m) <= setmetatable({}, m)",
      'memory',
    ],
    [
      `${MIB} redis.call('set', 'k', s) for i = 1, 200 do redis.call('pexpire', 'k', 1e6 + i) end`,
      'value bytes',
    ],
    [
      `local s = '"' .. ('\\226\\130\\172'):rep(1000):rep(4000) .. '"' for i = 1, 3 do redis.call('set', i, '{}') redis.call('jset', i, 'a', s) end`,
      'write bytes',
    ],
    ['local t = {} for i = 1, 50 do t = {t, t} end return t', 'steps'],
    ["while true do redis.call('incr', 'n') end", 'steps'],
    ["while true do redis.call('get', 'n') end", 'steps'],
    [`${MIB} local t = s .. '' .. 'x' s = s .. 'x' while s == t do end`, 'steps'],
    ["local s = 'x' while true do s = s .. s end", 'memory'],
    [`${MIB} return s:rep(1000)`, 'memory'],
    [`${MIB} local t = {} for i = 1, 4000 do t[i] = s end return table.concat(t)`, 'memory'],
    [`${MIB} for i = 1, 30 do redis.pcall('set', i, s) end`, 'write bytes'],
    ["redis.call('setrange', 'k', 1e7, 'x') for i = 1, 30 do redis.call('get', 'k') end", 'value bytes'],
    ["while true do redis.call('dbsize') end", 'scan'],
    [`${MIB} return s:rep(25)`, 'answer bytes'],
    ['local t = {} for i = 1, 50 do t = {t} end return t', 'nested'],
    ['local function f() return 1 + f() end f()', 'stack overflow'],
    ["redis.call('incr', 'written') error('late')", 'late'],
  ])('ends with nothing written: %s', (source, why) => {
    expect(run(`redis.call('set', 'written', 1) ${source}`)).toMatch(new RegExp(`^-ERR .*${why}`));
    expect(run("return redis.call('dbsize')")).toBe(':0');
  });

  it.each([
    'string.len = nil',
    "getmetatable('').__index.len = nil",
    "rawset(string, 'len', 1)",
    'setmetatable(_G, {})',
    'return require',
    'return os.execute()',
    'return io',
    'return debug',
    'return getfenv',
    'return host',
    'assert(loadstring(string.dump(function() end)))',
    'local code = string.dump(function() end) assert(load(function() local piece = code code = nil return piece end))',
    '\x1bLua',
    "#!lua flags=no-writes\nredis.call('del', 'k')",
  ])('cannot do %j', (source) => {
    expect(run(source)).toMatch(/^-ERR/);
    expect(run("return string.len('a') + ('b'):len()")).toBe(':2');
  });

  it('leaves no state for its next run', () => {
    const source = 'local n = #KEYS KEYS[1] = 1 return n';
    expect([run(source), run(source)]).toEqual([':0', ':0']);
  });

  it('is refused when it would take long to compile', () => {
    expect(run(`local a return ${'a or '.repeat(50_000)} a`)).toContain('max script steps');
  });

  it('scans and deletes thousands of keys by small pages', () => {
    run("for i = 1, 3000 do redis.call('set', 'key:' .. i, 1) end");
    const source =
      "local at, n = '0', 0 repeat local page = redis.call('scan', at) at, n = page[1], n + redis.call('del', unpack(page[2])) until at == '0' return n";
    expect(run(source)).toBe(':3000');
  });

  it('is compiled again after many others', () => {
    for (const n of [1, 2, 3, 4, 5, 6, 7, 1, 2])
      expect(run(`return ${n} --${'x'.repeat(250_000)}`)).toBe(`:${n}`);
    expect(run('x'.repeat(300_000))).toContain('max script bytes');
  });

  it('stays in the cache while it is used', () => {
    const cache = new ScriptCache();
    const [used, unused] = ['a', 'b'].map((source) => utf8(cache.add(utf8(source))));
    for (let n = 0; n < 40; n++) {
      cache.add(new Uint8Array(1 << 20).fill(n));
      expect(cache.find(used)).toEqual(utf8('a'));
    }
    expect([cache.find(unused), cache.size]).toEqual([null, 32]);
  });

  it('is not evicted by EVAL once it is loaded, and leaves EVAL room', () => {
    const cache = new ScriptCache(40_000);
    const source = (n: number) => utf8(`${n}`.padEnd(744));
    cache.add(source(0));
    const loaded = Array.from({ length: 30 }, (_none, n) => utf8(cache.load(source(n))));
    for (let n = 100; n < 200; n++) cache.add(source(n));
    expect(loaded.map((digest) => cache.find(digest))).not.toContain(null);
    for (let n = 200; n < 300; n++) cache.load(source(n));
    expect([cache.find(utf8(cache.add(source(300)))), cache.bytes]).toEqual([source(300), 40_000]);
  });
});

it('counts long call arguments against the step limit, and converts a number beyond 64 bits as Redis does', () => {
  expect(run("local s = ('x'):rep(60000) for i = 1, 900 do redis.pcall('nonsense', s) end")).toContain(
    'steps',
  );
  expect(run('return 2^63')).toBe(':-9223372036854775808');
});

it('tells a script what its user may do, without running the command', () => {
  const ann = rig.connect(rig.leader());
  const ask = (...words: string[]) => ann.askUntilAnswered(format(words, 'resp')).trim();
  expect(ask('ACL', 'SETUSER', 'ann', 'on', '>secret', '~ann:*', '+@all', '-del')).toBe('+OK');
  expect(ask('AUTH', 'ann', 'secret')).toBe('+OK');
  const source =
    "local may = redis.acl_check_cmd return {may('set', 'ann:1', 1), may('set', 'bob:1', 1), may('del', 'ann:1'), redis.call('exists', 'ann:1')}";
  expect(ask('EVAL', source, '0').split('\r\n')).toEqual(['*4', ':1', '$-1', '$-1', ':0']);
});

it('keeps the order of deletes and other writes, and their buckets', () => {
  const source = `for i = 1, 2500 do redis.call('set', 'd' .. i, 1) end
    for i = 1, 2499 do redis.call('del', 'd' .. i) end
    redis.call('select', 1) redis.call('del', 'd2500') redis.call('select', 0)
    redis.call('set', 'd1', 2) redis.call('del', 'd2')`;
  expect(run(source)).toBe('$-1');
  expect(run("return table.concat(redis.call('keys', 'd*'), ' ')")).toBe('$8\r\nd1 d2500');
});

it('bounds the memory of a result or an argument, however many steps a script may take', () => {
  const roomy = new ServerRig(1, { scriptLimits: { ...DEFAULT_SCRIPT_LIMITS, memoryBytesMax: 32 << 20 } });
  const caller = roomy.connect(roomy.leader());
  for (const use of ['return t', 'cjson.encode(t)', "redis.call('echo', t)"]) {
    const source = `local t = {} for i = 1, 50 do t = {t, t} end ${use}`;
    expect(caller.askUntilAnswered(format(['EVAL', source, '0'], 'resp'))).toContain('max script memory');
  }
});
