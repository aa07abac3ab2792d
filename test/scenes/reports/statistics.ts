/** Sends known commands to a node, and compares INFO's counters, the latency histogram and the slow log with them. */

import { type Answer, describeAnswer, refused } from '../../../sim/database/spec/answer.ts';
import type { ClusterRun } from '../../../sim/database/trials/cluster/cluster_run.ts';
import type { Machine } from '../../../sim/database/world/machine.ts';
import { atLeaderAndFollower } from '../rigs/scene.ts';

export const SCENES = atLeaderAndFollower('INFO and the slow log count known commands', checkStatistics);

export function parseInfo(answer: Answer): Map<string, string> {
  return new Map(
    Array.from(String(answer).matchAll(/^([\w|]+):(.*)$/gm), ([, name, value]) => [name, value]),
  );
}

function checkStatistics(run: ClusterRun, machine: Machine): void {
  const caller = run.call(machine);
  const [hits, misses, wrong] = [1, 2, 3].map(() => run.random.between(1, 4));
  caller.expect(['CONFIG', 'SET', 'slowlog-log-slower-than', '0'], 'OK');
  const before = parseInfo(caller.ask('INFO', 'all'));
  caller.expect(['SET', 'counted', 'v'], 'OK');
  const startMs = run.nowMs;
  for (let at = 0; at < wrong; at++) caller.expect(['GET'], refused('wrong number of arguments'));
  for (let at = 0; at < hits; at++) caller.expect(['GET', 'counted'], 'v');
  for (let at = 0; at < misses; at++) caller.expect(['GET', 'absent'], null);
  const elapsedUs = 1000 * (run.nowMs - startMs);
  const [slowest] = caller.ask('SLOWLOG', 'GET', '1') as Answer[][];
  const after = parseInfo(caller.ask('INFO', 'all'));

  const growth = (name: string): number => Number(after.get(name)) - Number(before.get(name));
  const [latenciesBefore, latencies] = [before, after].map((info) =>
    numbersIn(info.get('request_latency_ms')),
  );
  const added = latencies.map((count, at) => count - latenciesBefore[at]);
  const [calls, usec, , rejected, failed] = numbersIn(after.get('cmdstat_get'));
  const gets = hits + misses + wrong;
  const checks: Record<string, boolean> = {
    lookups: growth('keyspace_hits') === hits && growth('keyspace_misses') === misses,
    // The three extra commands are SET, SLOWLOG and one INFO.
    commands: growth('total_commands_processed') === gets + 3 && growth('total_error_replies') === wrong,
    traffic: growth('total_net_input_bytes') > 0 && growth('total_net_output_bytes') > 0,
    'calls of GET': calls === gets && rejected === wrong && failed === 0,
    'time of GET': usec > 0 && usec <= elapsedUs,
    // The histogram is cumulative. The refused GETs are in its first bucket, and no request takes a second.
    latencies: added[0] >= wrong && added[0] < gets && added.at(-5) === gets + 1 && added.at(-1) === gets + 1,
    'slow log': describeAnswer(slowest[3]) === "['GET', 'absent']",
  };
  for (const [name, holds] of Object.entries(checks))
    if (!holds) throw new Error(`wrong statistics (${name}) after ${gets} GETs: ${[...after].join(' ')}`);
}

/** The values of a field such as `calls=3,usec=120`. */
function numbersIn(field = ''): number[] {
  return field.split(',').map((part) => Number(part.split('=')[1]));
}
