/** The plot of a time series. Zooming asks the node for that stretch of time, down to single samples. */
import type { EChartsCoreOption } from 'echarts/core';
import { useMemo } from 'preact/hooks';
import { formatMs } from '../src/display/figures.ts';
import { currentPalette, type Palette } from '../src/display/page/palette.js';
import type { SeriesPlot, TimeSpan } from '../src/display/series_plot.ts';
import { go, linkHere } from './address.ts';
import { Chart, frameOf } from './chart.tsx';
import { scaleOf, type ValueScale } from './value_scale.ts';

/** With so few points, each gets a dot. Otherwise only those do that no line reaches. */
const DOTS_MAX = 100;
/** A `Date` holds no later time. */
const DATE_MS_MAX = 8.64e15;
/** Samples that are not finite are marked at an edge of the plot: 0 is the lower one, and 1 the upper. */
const MARKS = [
  { name: 'inf', sign: '▲', edge: 1, symbol: 'triangle', symbolRotate: 0 },
  { name: '-inf', sign: '▼', edge: 0, symbol: 'triangle', symbolRotate: 180 },
  { name: 'NaN', sign: '◆', edge: 0, symbol: 'diamond', symbolRotate: 0 },
] as const;

/** @param zoom The stretch of time that the address names, or the empty string. */
export function Series({ plot, zoom }: { plot: SeriesPlot; zoom: string }) {
  const { points, bucketMs, notFinite } = plot;
  const values = useMemo(() => points.flatMap(([, ...some]) => some.filter((one) => one !== null)), [plot]);
  const scale = useMemo(() => scaleOf(values), [values]);
  const option = useMemo(() => optionOf(plot, scale, currentPalette()), [plot]);
  const range = values.length === 0 ? '' : `, between ${Math.min(...values)} and ${Math.max(...values)}`;
  // A bucket is drawn at its start, and is selected as a whole.
  const onSelect = (fromMs: number, toMs: number): void => zoomTo(plot, [fromMs, toMs + bucketMs]);
  return (
    <figure class="sketch">
      <ZoomButtons plot={plot} isZoomed={zoom !== ''} />
      {points.length === 0 ? (
        <p class="empty">No samples in this time.</p>
      ) : (
        <>
          <Chart kind="series" label="Samples over time" option={option} onSelect={onSelect} />
          <figcaption class="faint">
            {bucketMs === 0 ? 'Every sample' : `The minimum, mean and maximum of each ${formatMs(bucketMs)}`}
            {range}. {scale.base !== 0 && `The axis counts from ${scale.base}. `}
            Drag to zoom.
            {MARKS.map(({ name, sign }) => notFinite[name].length > 0 && ` ${sign}\u00a0${name}`)}
          </figcaption>
        </>
      )}
    </figure>
  );
}

function zoomTo({ whole: [firstMs, lastMs] }: SeriesPlot, [fromMs, toMs]: TimeSpan): void {
  const [startMs, endMs] = [Math.floor(fromMs), Math.ceil(toMs)].map((ms) =>
    Math.max(firstMs, Math.min(lastMs, ms)),
  );
  go(linkHere({ zoom: startMs === firstMs && endMs === lastMs ? '' : `${startMs}-${endMs}`, valuePage: '' }));
}

function ZoomButtons({ plot, isZoomed }: { plot: SeriesPlot; isZoomed: boolean }) {
  const [[fromMs, toMs], [firstMs, lastMs]] = [plot.shown, plot.whole];
  const halfMs = Math.max(1, (toMs - fromMs) / 2);
  const [backMs, onMs] = [Math.min(halfMs, fromMs - firstMs), Math.min(halfMs, lastMs - toMs)];
  // A button that is `disabled` would lose the focus.
  const button = (text: string, name: string, isPossible: boolean, onClick: () => void) => (
    <button
      type="button"
      title={name}
      aria-label={name}
      aria-disabled={!isPossible}
      onClick={() => isPossible && onClick()}
    >
      {text}
    </button>
  );
  const move = (startMs: number, endMs: number) => () => zoomTo(plot, [fromMs + startMs, toMs + endMs]);
  return (
    <div class="zoom">
      {button('‹', 'Earlier', backMs > 0, move(-backMs, -backMs))}
      {button('›', 'Later', onMs > 0, move(onMs, onMs))}
      {button('+', 'Zoom in', halfMs >= 2, move(halfMs / 2, -halfMs / 2))}
      {button('−', 'Zoom out', isZoomed, move(-halfMs, halfMs))}
      {button('Reset', 'Reset zoom', isZoomed, () => go(linkHere({ zoom: '' })))}
    </div>
  );
}

function optionOf(plot: SeriesPlot, scale: ValueScale, palette: Palette): EChartsCoreOption {
  const { points, notFinite } = plot;
  const { label, axis, tooltip } = frameOf(palette);
  const place = (value: number | null): number | null => (value === null ? null : scale.place(value));
  const hasMean = (at: number): boolean => (points[at]?.[1] ?? null) !== null;
  const hasDot = (at: number): boolean => points.length <= DOTS_MAX || !(hasMean(at - 1) || hasMean(at + 1));
  const line = { type: 'line', color: palette.accent, showAllSymbol: true, emphasis: { disabled: true } };
  const isDated = (points.at(-1)?.[0] ?? 0) <= DATE_MS_MAX;
  return {
    animation: false,
    grid: { left: 54, right: 14, top: 10, bottom: 24 },
    tooltip: {
      ...tooltip,
      trigger: 'axis',
      formatter: ([{ axisValue }]: { axisValue: number }[]) => describe(plot, axisValue),
    },
    xAxis: { ...axis, type: isDated ? 'time' : 'value', scale: true, axisLabel: label },
    yAxis: [
      {
        type: 'value',
        scale: true,
        // Leaves room for the marks.
        boundaryGap: MARKS.some(({ name }) => notFinite[name].length > 0) ? ['6%', '6%'] : [0, 0],
        axisLabel: { ...label, formatter: scale.label },
        splitLine: { lineStyle: { color: palette.line, opacity: 0.6 } },
      },
      { type: 'value', min: 0, max: 1, show: false },
    ],
    series: [
      {
        ...line,
        // A stroke from each minimum to its maximum. Unlike a band, it shows a lone bucket too.
        symbol: 'none',
        lineStyle: { width: 2, opacity: 0.5, cap: 'round' },
        data: points.flatMap(([timeMs, , min, max]) =>
          min === max ? [] : [min ?? max, max ?? min, null].map((value) => [timeMs, place(value)]),
        ),
      },
      {
        ...line,
        symbol: 'circle',
        symbolSize: 4,
        lineStyle: { width: 1.6 },
        data: points.map(([timeMs, mean], at) => ({
          value: [timeMs, place(mean)],
          symbol: hasDot(at) ? 'circle' : 'none',
        })),
      },
      ...MARKS.map(({ name, edge, symbol, symbolRotate }) => ({
        ...line,
        color: palette.faint,
        yAxisIndex: 1,
        symbol,
        symbolRotate,
        symbolSize: name === 'NaN' ? 5 : 9,
        lineStyle: { width: 0 },
        data: notFinite[name].map((timeMs) => [timeMs, edge]),
      })),
    ],
  };
}

/** The lines of the tooltip. */
function describe({ points, notFinite, bucketMs }: SeriesPlot, timeMs: number): string {
  const [, mean = null, min = null, max = null] = points.find(([ms]) => ms === timeMs) ?? [];
  const figures = bucketMs === 0 ? { value: mean } : { max, mean, min };
  const lines = [
    ...Object.entries(figures).flatMap(([name, value]) => (value === null ? [] : `${name} ${value}`)),
    ...MARKS.filter(({ name }) => notFinite[name].includes(timeMs)).map(
      ({ name, sign }) => `${sign} ${name}`,
    ),
  ];
  if (lines.length === 0) return 'no samples';
  const date = timeMs <= DATE_MS_MAX ? `${new Date(timeMs).toLocaleString('sv')} · ` : '';
  return [`${date}${timeMs}`, ...lines].join('\n');
}
