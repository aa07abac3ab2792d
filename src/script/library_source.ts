/**
 * Turns the code of a library of functions into a script, so that FCALL is an EVAL like any other. The script first runs the
 * library, which registers its functions. It then calls the one that its first argument names. Without arguments it lists them.
 *
 * So a library's variables last for one call. Keeping them would not be safe: a call may be rolled back or run twice, and each shard's
 * leader would have its own. The sandbox fails a call that changes one.
 */
import { REDIS } from './libraries/redis.ts';

export const FUNCTION_FLAGS = [
  'no-writes',
  'allow-oom',
  'allow-stale',
  'no-cluster',
  'allow-cross-slot-keys',
];

/** What a library may use of `redis` while it is loaded. */
const WHILE_LOADING = /^(log|LOG_.*|REDIS_VERSION.*)$/;
const LOADING_FIELDS = Object.keys(REDIS)
  .filter((name) => WHILE_LOADING.test(name))
  .map((name) => `${name} = __redis.${name}`);

/** The start of a library's script. It holds the library's name. */
const NAMED = /^local __name = '(\w*)'/;

/**
 * It takes the place of the library's first line, so errors name the right lines. A call registers only its own function: the others
 * were checked when the library was loaded. The library's `redis` is read-only. It shows `__loading` first, and then the real table.
 */
const HEAD = `local __redis, __functions, __called = redis, {}, ARGV[1]
local __loading = {${LOADING_FIELDS.join(', ')}}
local __meta = {__index = __loading, __newindex = function() error('Attempt to modify a readonly table', 2) end, __metatable = false}
local redis = setmetatable({}, __meta)
function __loading.register_function(name, callback)
  if __called and name ~= __called and (callback or name.function_name ~= __called) then return end
  local given = type(name) == 'table' and name or {function_name = name, callback = callback}
  name = given.function_name
  if type(name) ~= 'string' or not name:match('^[%w_]+$') then error('Function names can only contain letters, numbers, or underscores(_) and must be at least one character long', 0) end
  if type(given.callback) ~= 'function' then error('callback argument given to redis.register_function must be a function', 0) end
  if __functions[name] then error('Function already exists in the library', 0) end
  __functions[name] = given
end
local function __library()`.replaceAll(/\s+/g, ' ');

const TAIL = `
end
__library()
__meta.__index = __redis
if #ARGV > 0 then
  local callback = __functions[table.remove(ARGV, 1)].callback
  __redis.__watch(__name, callback, __meta, KEYS, ARGV)
  return callback(KEYS, ARGV)
end
local listed = {}
for name, given in pairs(__functions) do listed[#listed + 1] = {name, given.description or false, given.flags or {}} end
return listed`;

/** The library's name, or what is wrong with its first line. @param code One character for each byte. */
export function parseLibraryHead(code: string): { readonly name: string } | string {
  const [engine, ...fields] = /^#!([^\r\n]*)/.exec(code)?.[1].trim().split(/\s+/) ?? [];
  if (engine === undefined) return 'Missing library metadata';
  if (engine.toLowerCase() !== 'lua') return `Engine '${engine.slice(0, 64)}' not found`;
  if (fields.length > 1 || fields.some((word) => !/^name=/i.test(word)))
    return 'Invalid metadata value given';
  if (fields.length === 0) return 'Library name was not given';
  const name = fields[0].slice('name='.length).replace(/^"(.*)"$/, '$1');
  return /^\w+$/.test(name)
    ? { name }
    : 'Library names can only contain letters, numbers, or underscores(_) and must be at least one character long';
}

export function scriptOfLibrary(code: string): string {
  const head = parseLibraryHead(code);
  const name = typeof head === 'string' ? '' : head.name;
  return `local __name = '${name}' ${HEAD} ${code.replace(/^[^\r\n]*/, '')}${TAIL}`;
}

/** The name of the library that this script was made from, or null for any other script. */
export function libraryOfScript(source: string): string | null {
  return NAMED.exec(source)?.[1] ?? null;
}
