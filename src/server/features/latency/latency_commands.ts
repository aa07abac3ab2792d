/** The SLOWLOG and LATENCY commands. */

import { BOUNDS_MS, type Histogram } from '../../../base/histogram.ts';
import { integerIn, printable } from '../../../protocol/arguments.ts';
import { errorReply, OK, type Reply, replyOf } from '../../../protocol/reply.ts';
import type { Clients } from '../../clients/clients.ts';
import type { Handler } from '../feature.ts';
import type { LatencyEvent, LatencyMonitor, Spikes } from './latency_monitor.ts';
import type { SlowLog } from './slow_log.ts';

export interface LatencyParts {
  readonly latency: LatencyMonitor;
  readonly slowLog: SlowLog;
  readonly clients: Clients;
}

const ADVICE: Readonly<Record<LatencyEvent, string>> = {
  command:
    'SLOWLOG GET names slow commands. A command also waits for the leader and for the syncs of a majority.',
  fsync: 'The disk is slow or shared with other work, unless the event loop stalled at the same times.',
  'event-loop':
    'The process was busy or did not run. Look for a lack of processor time or memory, and for swapping.',
};
const GRAPH_ROWS = 4;
const GRAPH_COLUMNS = 80;

export const LATENCY_HANDLERS = {
  'slowlog|get': ([word], { rights }, { slowLog }) => {
    const count = word === undefined ? 10 : integerIn(word, -1, Number.MAX_SAFE_INTEGER);
    if (count === null) return errorReply('count should be greater than or equal to -1');
    // An entry does not say in which bucket its key is.
    const form = rights?.seesAll ? 'withKey' : 'withoutKey';
    return replyOf(slowLog.entries.slice(0, count < 0 ? undefined : count).map((entry) => entry[form]));
  },
  'slowlog|len': (_none, _client, { slowLog }) => replyOf(slowLog.entries.length),
  'slowlog|reset': (_none, _client, { slowLog }) => {
    slowLog.reset();
    return OK;
  },

  'latency|latest': (_none, _client, { latency }) =>
    replyOf(
      [...latency.events].map(([event, { latest, highestMs }]) => {
        const { second, ms } = latest[latest.length - 1];
        return [event, second, ms, highestMs];
      }),
    ),
  'latency|history': ([word], _client, { latency }) =>
    replyOf(latency.events.get(eventOf(word))?.latest.map(({ second, ms }) => [second, ms]) ?? []),
  'latency|reset': (words, _client, { latency: { events } }) => {
    const named = words.length === 0 ? [...events.keys()] : words.map(eventOf);
    return replyOf(named.filter((event) => events.delete(event)).length);
  },
  'latency|graph': ([word], _client, { latency }) => {
    const event = eventOf(word);
    const spikes = latency.events.get(event);
    if (spikes === undefined) return errorReply(`No samples available for event '${event}'`);
    return textReply(graphOf(event, spikes));
  },
  'latency|doctor': (_none, _client, { latency }) => textReply(reportOf(latency)),
  'latency|histogram': (words, _client, { clients: { statistics } }) => {
    const names = new Set(words.map((word) => printable(word).toLowerCase()));
    const items = statistics.all
      .filter(({ name, durations }) => durations.count > 0 && name !== 'unknown')
      .filter(({ name }) => names.size === 0 || names.has(name) || names.has(name.split('|')[0]))
      .flatMap(({ name, durations }) => [replyOf(name), histogramReply(durations)]);
    return { type: 'map', items };
  },
} satisfies Record<string, Handler<LatencyParts>>;

/** An unknown name is an event without spikes. */
function eventOf(word: Uint8Array): LatencyEvent {
  return printable(word) as LatencyEvent;
}

function textReply(lines: readonly string[]): Reply {
  return { type: 'verbatim', text: `${lines.join('\n')}\n` };
}

/** Cumulative counts by upper bound in microseconds, without the buckets that are empty. */
function histogramReply(durations: Histogram): Reply {
  // The last bucket has no bound, but no duration exceeds the sum of all.
  const boundsMs = [...BOUNDS_MS, Math.ceil(durations.sumMs)];
  const buckets = durations
    .cumulative()
    .flatMap((count, at, all) => (count > (all[at - 1] ?? 0) ? [1000 * boundsMs[at], count] : []));
  const histogram: Reply = { type: 'map', items: buckets.map(replyOf) };
  return { type: 'map', items: [...['calls', durations.count, 'histogram_usec'].map(replyOf), histogram] };
}

/** A column for each spike, oldest first. */
function graphOf(event: LatencyEvent, { latest, highestMs }: Spikes): string[] {
  const values = latest.slice(-GRAPH_COLUMNS).map(({ ms }) => ms);
  const [high, low] = [Math.max(...values), Math.min(...values)];
  const rows = Array.from({ length: GRAPH_ROWS }, (_none, row) =>
    values.map((ms) => (ms * GRAPH_ROWS > high * (GRAPH_ROWS - 1 - row) ? '#' : ' ')).join(''),
  );
  return [
    `${event} - high ${high} ms, low ${low} ms (all time high ${highestMs} ms)`,
    '-'.repeat(GRAPH_COLUMNS),
    ...rows,
  ];
}

function reportOf({ events, thresholdMs }: LatencyMonitor): string[] {
  const findings = [...events].flatMap(([event, { latest, highestMs }]) => {
    const meanMs = Math.round(latest.reduce((sum, { ms }) => sum + ms, 0) / latest.length);
    return [
      `${event}: spikes in ${latest.length} s, ${meanMs} ms on average, ${highestMs} ms at worst.`,
      `  ${ADVICE[event]}`,
    ];
  });
  if (thresholdMs === 0)
    return [
      'The latency monitor is off. Turn it on with CONFIG SET latency-monitor-threshold <ms>.',
      ...findings,
    ];
  return findings.length > 0 ? findings : [`This node has seen no spike of ${thresholdMs} ms or more.`];
}
