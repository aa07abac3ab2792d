/**
 * The Lua code that turns a fresh Lua 5.1 state into the scripts' environment. It returns the table that holds KEYS and ARGV,
 * and a function that makes `ipairs`, `unpack` and the `table` library respect `__index` and `__newindex`. That slows them
 * down, so it is called only for scripts that name one of the two.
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
local function extendTables()
  local getmetatable, type, unpack, concat, sort = getmetatable, type, unpack, table.concat, table.sort
  local function extended(original, forMetatables)
    return function(t, ...)
      if type(t) == 'table' and getmetatable(t) ~= nil then return forMetatables(t, ...) end
      return original(t, ...)
    end
  end
  local function copy(t, first, last)
    first, last = floor(first or 1), floor(last or #t)
    return table.move(t, first, last, 1, {}), 1, last - first + 1
  end
  local function nextItem(t, at) local item = t[at + 1] if item ~= nil then return at + 1, item end end
  globals.ipairs = extended(ipairs, function(t) return nextItem, t, 0 end)
  globals.unpack = extended(unpack, function(...) return unpack(copy(...)) end)
  table.unpack = globals.unpack
  table.concat = extended(concat, function(t, separator, ...)
    local items, first, last = copy(t, ...)
    return concat(items, separator, first, last)
  end)
  table.sort = extended(sort, function(t, isBefore)
    local items, first, last = copy(t)
    sort(items, isBefore)
    table.move(items, first, last, 1, t)
  end)
  table.insert = extended(table.insert, function(t, ...)
    local at, item = ...
    if select('#', ...) == 1 then at, item = #t + 1, at else at = floor(at) end
    table.move(t, at, #t, at + 1)
    t[at] = item
  end)
  table.remove = extended(table.remove, function(t, at)
    local last = #t
    at = floor(at or last)
    if at ~= last and (at < 1 or at > last + 1) then return end
    local item = t[at]
    table.move(t, at + 1, last, at)
    t[math.max(at, last)] = nil
    return item
  end)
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
return globals, extendTables`;
