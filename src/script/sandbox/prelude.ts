/**
 * The Lua code that turns a fresh state into the scripts' environment. The globals are a fixed list, all read-only, and none
 * reaches files, the process or other scripts. The code returns the table behind them, which also holds KEYS and ARGV.
 */
export const PRELUDE = `
local globals = {os = {clock = host.clock}}
function globals.loadstring(text, name)
  if type(text) == 'string' and text:byte() == 27 then return nil, 'attempt to load a binary chunk' end
  return loadstring(text, name)
end
function globals.load(read, name)
  local pieces = {}
  for piece in read do if piece == '' then break end pieces[#pieces + 1] = piece end
  return globals.loadstring(table.concat(pieces), name or '=(load)')
end
local floor, rep = math.floor, string.rep
-- Lua repeats byte by byte. Doubling copies whole blocks.
local function doubled(text, count)
  if count < 2 or #text * count < 256 and count < 256 then return rep(text, count) end
  local half = doubled(text, floor(count / 2))
  return half .. half .. (count % 2 >= 1 and text or '')
end
function string.rep(text, count)
  if type(text) ~= 'string' or type(count) ~= 'number' then text, count = rep(text, 1), tonumber(count) or rep('', count) end
  return doubled(text, floor(count))
end
local error, getmetatable, pcall, rawget, rawset, tonumber, type = error, getmetatable, pcall, rawget, rawset, tonumber, type
local command, parse = host.command, host.parse
local function refuse() error('Attempt to modify a readonly table', 2) end
local function readonly(t) return setmetatable({}, {__index = t, __newindex = refuse, __metatable = false}) end
local function messages(ok, ...)
  local first = ...
  if not ok and type(first) == 'table' and type(rawget(first, 'err')) == 'string' then return ok, first.err end
  return ok, ...
end
function redis.call(...) local reply, failed = command(...) if failed then error(reply) end return reply end
function redis.pcall(...) return (command(...)) end
do
  local cjson, pairs, newJson, callJson = cjson, pairs, host.newJson, host.callJson
  local function bound(instance, name)
    return function(...)
      local ok, first, second, third = pcall(callJson, instance, name, ...)
      if not ok then error(first, 2) elseif second == nil then return first end
      return first, second, third
    end
  end
  function cjson.new()
    local json, instance = {}, newJson()
    for name, value in pairs(cjson) do
      json[name] = type(value) == 'function' and name ~= 'new' and bound(instance, name) or value
    end
    return json
  end
end
string.format, math.random, math.randomseed = host.format, host.random, host.randomseed
getmetatable('').__metatable = false
globals._VERSION = 'Lua 5.1'
function globals.pcall(...) return messages(pcall(...)) end
function globals.tonumber(text, base) if base and base ~= 10 then return parse(text, base) end return tonumber(text) end
function globals.rawset(t, k, v) if getmetatable(t) == false then refuse() end return rawset(t, k, v) end
for name in ([[assert collectgarbage error gcinfo getmetatable ipairs next pairs rawequal rawget select setmetatable tostring
  type unpack xpcall coroutine string table math redis cjson cmsgpack struct bit]]):gmatch('%S+') do
  globals[name] = _G[name]
end
for name, value in pairs(globals) do if type(value) == 'table' then globals[name] = readonly(value) end end
globals._G = readonly(globals)
setmetatable(globals, {__index = function(_, name)
  error("Script attempted to access nonexistent global variable '" .. tostring(name) .. "'", 2)
end})
setfenv(0, globals._G)
return globals`;
