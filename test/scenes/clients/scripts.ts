/**
 * Clients on three nodes increment one key with pipelined scripts and INCR. Each count must be returned once and none lost.
 * No script may be refused or run twice, unless the leader is cut off. A long script that cannot pause must leave the event
 * loop, and no write may restart it.
 *
 * Then the scene checks WATCH with a script, SCAN cursors shared by scripts and plain commands, and Lua's libraries.
 */

import { describeAnswer, refused } from '../../../sim/database/spec/answer.ts';
import type { Caller } from '../../../sim/database/trials/cluster/caller.ts';
import type { ClusterRun } from '../../../sim/database/trials/cluster/cluster_run.ts';
import { drawMaybes } from '../../../sim/database/trials/cluster/cluster_run.ts';
import type { SimRandom } from '../../../sim/env/random.ts';
import { fromUtf8 } from '../../../src/codec/bytes.ts';
import { type LuaRunner, SAME_THREAD } from '../../../src/script/lua_runner.ts';
import { drawLuaCalls, FAILING_SCRIPTS } from '../rigs/lua_calls.ts';
import { clusterScene } from '../rigs/scene.ts';

const COUNT = [
  'EVAL',
  "local n = (redis.call('GET', KEYS[1]) or 0) + 1 redis.call('SET', KEYS[1], n) return n",
  '1',
  'n',
];
/** Two slow scripts. The first pauses between its read and its write. The second loops too long without a command. */
const SLICED_COUNT = COUNT.with(1, COUNT[1].replace('+ 1', '+ 1 for i = 1, 1.4e6 do end'));
const LONG_COUNT = COUNT.with(1, `for i = 1, 2e6 do end ${COUNT[1]}`);
const SCAN_PAGE = "return redis.call('SCAN', tostring(tonumber(ARGV[1])), 'MATCH', 'user:*', 'COUNT', 1)";
const USERS = ['user:1', 'user:18', 'user:19', 'user:190'];
const ROUNDS = 4;
const NOT_DONE = /^!(ERR|TRYAGAIN|CLUSTERDOWN) no leader$/;

export const SCENES = [
  clusterScene('pipelined scripts at all nodes run once each, also long ones', countWithScripts, {
    seeds: 4,
    changes: (random) => ({ maybes: drawMaybes(['slow-script'], random) }),
  }),
];

function countWithScripts(run: ClusterRun): void {
  const { random, machines } = run;
  let longRuns = 0;
  const luaRunner: LuaRunner = {
    run: (job, call) => {
      if (fromUtf8(job.source) === LONG_COUNT[1]) longRuns++;
      return SAME_THREAD.run(job, call);
    },
  };
  run.hooks.options = () => ({ luaRunner });
  run.start();
  const callers = [...machines, ...machines].map((machine) => run.call(machine));
  for (const caller of callers) caller.ask('HELLO', random.pick(['2', '3']));
  const counts = new Set<number>();
  let unknown = 0;
  for (let round = 1; round <= ROUNDS; round++) {
    const before = run.leader?.node?.groupLog.lastIndex ?? 0;
    longRuns = 0;
    const sent = callers.map((caller) => {
      const commands = Array.from({ length: random.between(1, 4) }, () =>
        random.chance(700)
          ? random.chance(120)
            ? random.pick([SLICED_COUNT, LONG_COUNT])
            : COUNT
          : ['INCR', 'n'],
      );
      caller.send(...commands);
      run.advance(random.below(2));
      return commands;
    });
    const lost = round === ROUNDS && random.chance(500) ? run.leader : undefined;
    if (lost !== undefined) {
      run.cutOff(lost);
      run.advance(random.between(200, 1200));
      run.heal();
    }
    for (const [at, caller] of callers.entries()) {
      let last = 0;
      for (const actual of sent[at].map(() => caller.next())) {
        if (typeof actual === 'number' && actual > last && !counts.has(actual)) {
          counts.add(actual);
          last = actual;
        } else if (lost !== undefined && String(actual).startsWith('!ERR unknown outcome')) unknown++;
        else if (lost === undefined || !NOT_DONE.test(String(actual)))
          throw new Error(`counting after ${last} was answered ${describeAnswer(actual)}`);
      }
    }
    run.settle();
    const entries = (run.leader?.node?.groupLog.lastIndex ?? 0) - before;
    if (lost === undefined && entries !== sent.flat().length)
      throw new Error(`${sent.flat().length} commands have taken ${entries} entries`);
    const long = sent.flat().filter((command) => command === LONG_COUNT).length;
    if (lost === undefined && longRuns !== long)
      throw new Error(`${long} long scripts were run ${longRuns} times off the event loop`);
  }
  const [one, other] = [0, 1].map(() => run.call(run.settle()));
  one.expect(['GET', 'n'], (actual) =>
    Number(actual) >= Math.max(...counts) && Number(actual) <= counts.size + unknown
      ? actual
      : String(counts.size),
  );
  // The rounds seldom have a plain write arrive while a long script runs.
  longRuns = 0;
  one.send(LONG_COUNT);
  run.advance(random.between(1, 20));
  other.expect(['SET', 'beside', '1'], 'OK');
  const counted = one.next();
  if (typeof counted !== 'number' || longRuns !== 1)
    throw new Error(`a long script was run ${longRuns} times, and answered ${describeAnswer(counted)}`);
  one.expect(['WATCH', 'w'], 'OK');
  other.expect(['SET', 'w', '7'], 'OK');
  one.expect(['MULTI'], 'OK');
  one.expect(COUNT.with(-1, 'w'), 'QUEUED');
  one.expect(['EXEC'], null);
  other.expect(['GET', 'w'], '7');
  scanWithScriptsAndCommands(random.pick(callers), random);
  const calls = drawLuaCalls(random);
  const script = `return { ${calls.map(([expression]) => expression).join(', ')} }`;
  one.expect(
    ['EVAL', script, '0'],
    calls.map(([, answer]) => answer),
  );
  for (const [source, error] of FAILING_SCRIPTS) one.expectError(['EVAL', source, '0'], error);
  // A script that fails writes nothing.
  one.expect(['GET', 'text'], null);
  checkScriptCache(one);
}

function checkScriptCache(caller: Caller): void {
  const source = 'return KEYS[1] .. ARGV[1]';
  const digest = String(caller.ask('SCRIPT', 'LOAD', source));
  caller.expect(['SCRIPT', 'EXISTS', digest.toUpperCase(), '0'.repeat(40)], [1, 0]);
  caller.expect(['EVALSHA', digest, '1', 'a', 'b'], 'ab');
  caller.expect(['SCRIPT', 'FLUSH'], 'OK');
  caller.expectError(['SCRIPT', 'KILL'], 'No scripts in execution');
  caller.expect(['EVALSHA', digest, '1', 'a', 'b'], refused('NOSCRIPT'));
  caller.expectError(['SCRIPT', 'LOAD', 'return ('], 'Error compiling script');
  caller.expectError(['EVAL', "#!lua flags=no-writes\nreturn redis.call('DEL', 'n')", '0'], 'read-only');
}

/** Each page is read by a script or by a plain SCAN. */
function scanWithScriptsAndCommands(caller: Caller, random: SimRandom): void {
  caller.expect(['MSET', ...USERS.flatMap((key) => [key, 'v'])], 'OK');
  let cursor = '0';
  for (const key of USERS) {
    // `tostring` keeps 14 digits, and the cursors of RESP have more.
    const script = cursor.length > 14 ? SCAN_PAGE.replace('tostring', '') : SCAN_PAGE;
    const words = random.chance(500)
      ? ['EVAL', script, '0', cursor]
      : ['SCAN', cursor, 'MATCH', 'user:*', 'COUNT', '1'];
    caller.expect(words, (actual) => {
      cursor = Array.isArray(actual) ? String(actual[0]) : '';
      return [key === USERS.at(-1) ? '0' : cursor, [key]];
    });
  }
}
