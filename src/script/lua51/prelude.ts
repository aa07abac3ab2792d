/**
 * The Lua code that turns a fresh Lua 5.1 state into the scripts' environment. It returns the table that holds KEYS and ARGV,
 * and a function that makes patterns accept `%g` and zero bytes. That slows them down, so it is called only for scripts that
 * may need it.
 */
import { SEAL_GLOBALS } from '../libraries/globals.ts';

/** What scripts may use of Lua 5.3's library. */
const ADDITIONS = `
local atan, atan2, floor, log, rep = math.atan, math.atan2, math.floor, math.log, string.rep
math.maxinteger, math.mininteger = 2^31 - 1, -2^31
function math.atan(y, x) if x then return atan2(y, x) end return atan(y) end
math.log = function(x, base)
  if base == 10 then return math.log10(x) elseif base == 2 then return host.log2(x) end
  return base and log(x) / log(base) or log(x)
end
function math.type(x) return type(x) == 'number' and 'float' or nil end
function math.tointeger(x) x = tonumber(x) return x and x % 1 == 0 and x >= -2^31 and x < 2^31 and x or nil end
function math.ult(a, b) return a % 2^32 < b % 2^32 end
-- Lua 5.1 repeats byte by byte. Doubling copies whole blocks.
local function doubled(text, count)
  if count < 2 or #text * count < 256 and count < 256 then return rep(text, count) end
  local half = doubled(text, floor(count / 2))
  return half .. half .. (count % 2 >= 1 and text or '')
end
function string.rep(text, count, separator)
  if type(text) ~= 'string' then text = rep(text, 1) end
  count = floor(count)
  if separator and count >= 1 then return doubled(text .. separator, count - 1) .. text end
  return doubled(text, count)
end
table.unpack = unpack
function table.pack(...) return {n = select('#', ...), ...} end
function table.move(from, first, last, at, to)
  to = to or from
  if at > first then for i = last - first, 0, -1 do to[at + i] = from[first + i] end
  else for i = 0, last - first do to[at + i] = from[first + i] end end
  return to
end
function globals.xpcall(f, handler, ...)
  local count, args = select('#', ...), {...}
  return xpcall(count == 0 and f or function() return f(unpack(args, 1, count)) end, handler)
end
function globals.assert(...)
  local holds, message = ...
  if holds then return ... end
  error(message == nil and 'assertion failed!' or message, 2)
end
local function extendPatterns()
  local patterns = setmetatable({}, {__index = function(t, p) local q = host.pattern(p) if p then t[p] = q end return q end})
  local find = string.find
  function string.find(text, p, from, plain) return find(text, plain and p or patterns[p], from, plain) end
  for _, name in ipairs({'match', 'gmatch', 'gsub'}) do
    local original = string[name]
    string[name] = function(text, p, ...) return original(text, patterns[p], ...) end
  end
end`;

export const PRELUDE = `
local globals = {unpack = unpack, collectgarbage = collectgarbage, gcinfo = gcinfo, coroutine = coroutine, os = {clock = host.clock}}
function globals.loadstring(text, name)
  if type(text) == 'string' and text:byte() == 27 then return nil, 'attempt to load a binary chunk' end
  return loadstring(text, name)
end
function globals.load(read, name)
  local pieces = {}
  for piece in read do if piece == '' then break end pieces[#pieces + 1] = piece end
  return globals.loadstring(table.concat(pieces), name or '=(load)')
end
${ADDITIONS}
${SEAL_GLOBALS}
setfenv(0, globals._G)
return globals, extendPatterns`;
