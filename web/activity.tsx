/** What is the cluster doing? Plots of each node with the elections marked, and a heat map of slots over time. */
import type { EChartsCoreOption } from 'echarts/core';
import { useMemo } from 'preact/hooks';
import { SLOTS } from '../src/codec/slots.ts';
import {
  formatBytes,
  formatCount,
  formatMs,
  formatPercent,
  formatTime,
  peakOf,
} from '../src/display/figures.ts';
import { currentPalette, type Palette } from '../src/display/page/palette.js';
import { FIGURES, type Figure, type Plots } from '../src/server/admin/console/views.ts';
import { linkTo } from './address.ts';
import { useCall } from './api.ts';
import { Chart, frameOf } from './chart.tsx';
import { Await, Forbidden, Grid, Panel, Tabs } from './parts.tsx';

const REFRESH_MS = 5000;
const SPANS: Readonly<Record<string, string>> = { 5: '5 minutes', 15: '15 minutes', 60: '1 hour' };
const ELECTIONS_SHOWN = 10;

const formatRate = (rate: number): string =>
  rate < 10 ? `${Number(rate.toPrecision(2))}` : formatCount(rate);

const PLOTS: Record<Figure, readonly [title: string, format: (value: number) => string]> = {
  requests: ['Requests a second', formatRate],
  p99Ms: ['Latency, p99', formatMs],
  syncMs: ['Time of a disk sync', formatMs],
  errors: ['Errors a second', formatRate],
  cores: ['Processor', formatPercent],
  memoryBytes: ['Memory', formatBytes],
  freeBytes: ['Free disk space', formatBytes],
  clients: ['Clients', formatCount],
};

export function Activity({ span }: { span: string }) {
  const minutes = Object.hasOwn(SPANS, span) ? span : '60';
  const loaded = useCall<Plots>('plots', { spanMs: `${60_000 * Number(minutes)}` }, REFRESH_MS);
  const palette = currentPalette();
  return (
    <>
      <div class="toolbar">
        <Tabs
          label="time span"
          current={SPANS[minutes]}
          links={Object.entries(SPANS).map(([value, text]) => [text, linkTo('activity', { span: value })])}
        />
        <div>
          {loaded.value?.nodes.map(({ id }) => (
            <span class="legend">
              <i class="cell" style={{ background: colourOf(id, palette) }} /> node {id}
            </span>
          ))}
          <span class="legend">
            <i class="election" /> election
          </span>
        </div>
      </div>
      <Await loaded={loaded}>{(plots) => <Charts plots={plots} palette={palette} />}</Await>
    </>
  );
}

function Charts({ plots, palette }: { plots: Plots; palette: Palette }) {
  const lines = useMemo(() => FIGURES.map((figure) => lineOption(plots, figure, palette)), [plots]);
  const heat = useMemo(() => heatOption(plots, palette), [plots]);
  if (plots.timesMs.length < 2)
    return <p class="empty">The node has just started. The first points come in a few seconds.</p>;
  return (
    <>
      <div class="plots">
        {FIGURES.map((figure, at) => (
          <Panel title={PLOTS[figure][0]} aside={highestOf(plots, figure)}>
            <Chart kind="line" label={PLOTS[figure][0]} option={lines[at]} />
          </Panel>
        ))}
      </div>
      <Panel title="Load by slot" aside="A bright row is a busy range of slots. Traffic names its keys.">
        {plots.heat === null ? <Forbidden /> : <Chart kind="heat" label="Load by slot" option={heat} />}
      </Panel>
      <Panel title="Elections">
        <Grid
          titles={['Time', 'Result']}
          rows={plots.elections
            .slice(-ELECTIONS_SHOWN)
            .map(({ atMs, text }) => [formatTime(atMs), <p class="wraps">{text}</p>])
            .reverse()}
          empty="None in this time."
        />
      </Panel>
    </>
  );
}

/** The node that stands out at the latest point. */
function highestOf({ nodes }: Plots, figure: Figure): string {
  const sign = figure === 'freeBytes' ? -1 : 1;
  const latest = nodes.map(({ figures }) => sign * (figures[figure].at(-1) ?? Number.NaN));
  const peak = peakOf(latest);
  return peak ? `node ${nodes[latest.indexOf(peak)].id}: ${PLOTS[figure][1](sign * peak)}` : '';
}

/** Neighbouring ids are far apart in hue. */
function colourOf(id: number, { isDark }: Palette): string {
  const hue = [214, 28, 165, 318][id - 1] ?? Math.round((id * 137.508) % 360);
  return `hsl(${hue}, ${isDark ? '75%, 63%' : '80%, 43%'})`;
}

/** Seconds are shown only while the plot is short. */
function timeFormat({ timesMs }: Plots): (atMs: number) => string {
  const isShort = timesMs[timesMs.length - 1] - timesMs[0] < 240_000;
  return (atMs) => formatTime(atMs).slice(0, isShort ? 8 : 5);
}

function lineOption(plots: Plots, figure: Figure, palette: Palette): EChartsCoreOption {
  const { timesMs, nodes, elections } = plots;
  const [, format] = PLOTS[figure];
  const { label, axis, tooltip } = frameOf(palette);
  const markLine = {
    silent: true,
    symbol: 'none',
    label: { show: false },
    // Many marks would hide the lines.
    lineStyle: { color: palette.kinds.vote, type: 'dashed', opacity: elections.length > 8 ? 0.25 : 1 },
    data: elections.map(({ atMs }) => ({ xAxis: atMs })),
  };
  // Sizes get steps that are round in their own unit.
  const peak = peakOf(nodes.map(({ figures }) => peakOf(figures[figure].map(Number))));
  const step = 2 ** Math.ceil(Math.log2(peak / 4));
  return {
    animation: false,
    grid: { left: 54, right: 14, top: 10, bottom: 24 },
    tooltip: {
      ...tooltip,
      trigger: 'axis',
      valueFormatter: (value?: number | null) => (typeof value === 'number' ? format(value) : '-'),
    },
    xAxis: { ...axis, type: 'time', splitNumber: 3, axisLabel: { ...label, formatter: timeFormat(plots) } },
    yAxis: {
      type: 'value',
      splitNumber: 3,
      ...(figure === 'clients' && { minInterval: 1 }),
      ...(figure.endsWith('Bytes') && peak > 0 && { interval: step, max: step * Math.ceil(peak / step) }),
      axisLabel: { ...label, formatter: format },
      splitLine: { lineStyle: { color: palette.line, opacity: 0.6 } },
    },
    series: nodes.map(({ id, figures }, at) => ({
      type: 'line',
      name: `node ${id}`,
      color: colourOf(id, palette),
      // A point without neighbours has no line.
      symbol: 'circle',
      showAllSymbol: true,
      symbolSize: (_value: unknown, { dataIndex }: { dataIndex: number }) =>
        (figures[figure][dataIndex - 1] ?? figures[figure][dataIndex + 1] ?? null) === null ? 4 : 0,
      showSymbol: nodes.length <= 16,
      lineStyle: { width: 1.6 },
      data: figures[figure].map((value, point) => [timesMs[point], value]),
      ...(at === 0 && { markLine }),
    })),
  };
}

function heatOption(plots: Plots, palette: Palette): EChartsCoreOption {
  const heat = plots.heat ?? [];
  const { label, axis, tooltip } = frameOf(palette);
  const ranges = heat[0]?.length ?? 0;
  const width = SLOTS / ranges;
  const peak = Math.max(1, ...heat.map((column) => Math.max(0, ...column)));
  const describe = ({ value: [point, range, , rate] }: { value: number[] }): string =>
    `${formatTime(plots.timesMs[point])}\nslots ${range * width}–${(range + 1) * width - 1}\n${formatRate(rate)} a second`;
  return {
    animation: false,
    grid: {
      left: 54,
      right: 14,
      top: 30,
      bottom: 24,
      show: true,
      borderWidth: 0,
      backgroundColor: '#141a33',
    },
    tooltip: { ...tooltip, formatter: describe },
    xAxis: {
      ...axis,
      type: 'category',
      data: plots.timesMs.map(formatTime),
      axisLabel: { ...label, interval: Math.floor(heat.length / 8) },
    },
    yAxis: {
      ...axis,
      type: 'category',
      inverse: true,
      data: Array.from({ length: ranges }, (_none, at) => at * width),
      axisLabel: { ...label, interval: ranges / 8 - 1 },
    },
    visualMap: {
      dimension: 2,
      min: 0,
      max: 1,
      hoverLink: false,
      orient: 'horizontal',
      right: 10,
      top: 0,
      itemWidth: 8,
      itemHeight: 120,
      text: [`${formatRate(peak)} a second`, '0'],
      textStyle: label,
      inRange: { color: ['#141a33', '#3b3a94', '#b0398a', '#f58a3c', '#fff3a8'] },
    },
    series: [
      {
        type: 'heatmap',
        progressive: 0,
        // The root keeps an even background load visible beside one hot key.
        data: heat.flatMap((column, point) =>
          column.flatMap((rate, range) => (rate > 0 ? [[point, range, Math.sqrt(rate / peak), rate]] : [])),
        ),
      },
    ],
  };
}
