/** Records slow commands, slow syncs and stalls of the event loop. */

import { ADMIN, familyWithHelp, immediateCommand, PATTERNS_MAX } from '../../../protocol/node_commands.ts';
import { DEFAULT_SLOW_LOG, SLOW_ENTRIES_MAX } from '../../options/node_options.ts';
import { feature } from '../feature.ts';
import { integerSetting } from '../setting.ts';
import { LATENCY_HANDLERS } from './latency_commands.ts';
import { LatencyMonitor } from './latency_monitor.ts';
import { SlowLog } from './slow_log.ts';

export const LATENCY = feature({
  needs: ['options', 'shards', 'disk', 'clients'],
  start: ({ options: { clock, slowLog = DEFAULT_SLOW_LOG }, disk }) => ({
    slowLog: new SlowLog(clock, slowLog),
    latency: new LatencyMonitor(clock, disk),
  }),
  commands: {
    SLOWLOG: {
      group: 'server',
      help: ['GET|LEN|RESET [count]', 'The latest slow commands of this node'],
      ...familyWithHelp('SLOWLOG', 'admin', {
        GET: immediateCommand('slowlog|get', ADMIN, 0, 1),
        LEN: immediateCommand('slowlog|len', ADMIN),
        RESET: immediateCommand('slowlog|reset', ADMIN),
      }),
    },
    LATENCY: {
      group: 'server',
      help: ['LATEST|HISTORY|GRAPH|DOCTOR|RESET|HISTOGRAM [name...]', 'The latency spikes of this node'],
      ...familyWithHelp('LATENCY', 'admin', {
        LATEST: immediateCommand('latency|latest', ADMIN),
        HISTORY: immediateCommand('latency|history', ADMIN, 1),
        GRAPH: immediateCommand('latency|graph', ADMIN, 1),
        DOCTOR: immediateCommand('latency|doctor', ADMIN),
        RESET: immediateCommand('latency|reset', ADMIN, 0, PATTERNS_MAX),
        HISTOGRAM: immediateCommand('latency|histogram', ADMIN, 0, PATTERNS_MAX),
      }),
    },
  },
  handlers: LATENCY_HANDLERS,
  settings: ({ slowLog, latency }) => ({
    'slowlog-log-slower-than': integerSetting(
      Math.round(1000 * slowLog.slowMs),
      [-1, 2 ** 40],
      (microseconds) => {
        slowLog.slowMs = microseconds / 1000;
      },
    ),
    'latency-monitor-threshold': integerSetting(latency.thresholdMs, [0, 2 ** 40], (ms) => {
      latency.thresholdMs = ms;
    }),
    'slowlog-max-len': integerSetting(slowLog.entriesMax, [0, SLOW_ENTRIES_MAX], (entries) => {
      slowLog.entriesMax = entries;
    }),
  }),
  metrics: ({ slowLog }, out) =>
    out.counter('slow_requests_total', 'Entries made in the slow log', slowLog.count),
  on: {
    batch({ slowLog, latency, shards }, client, batch) {
      const { request, ms } = batch;
      latency.add('command', ms);
      if (!slowLog.isSlow(ms)) return;
      slowLog.add(client, {
        ...batch,
        request: request?.type === 'lane-write' ? request.write : request,
        spansShards: request !== null && shards.coordinators.seen.has(request),
      });
    },
    stop: ({ latency }) => latency.stop(),
  },
});
