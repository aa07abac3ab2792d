/** The plot of a time series. */
import type { EChartsCoreOption } from 'echarts/core';
import { useMemo } from 'preact/hooks';
import { formatMs } from '../src/display/figures.ts';
import { currentPalette, type Palette } from '../src/display/page/palette.js';
import type { SeriesPlot } from '../src/display/sketch_page.ts';
import { Chart, frameOf } from './chart.tsx';

/** With so few points, each gets a dot. */
const DOTS_MAX = 100;

export function Series({ plot }: { plot: SeriesPlot }) {
  const option = useMemo(() => optionOf(plot, currentPalette()), [plot]);
  if (plot.points.length === 0) return <p class="empty">No samples in this time.</p>;
  return (
    <figure class="sketch">
      <Chart kind="series" label="Samples over time" option={option} />
      <figcaption class="faint">
        {plot.bucketMs === 0 ? 'All samples' : `The mean of each ${formatMs(plot.bucketMs)}`}
      </figcaption>
    </figure>
  );
}

function optionOf({ points }: SeriesPlot, palette: Palette): EChartsCoreOption {
  const { label, axis, tooltip } = frameOf(palette);
  return {
    animation: false,
    grid: { left: 54, right: 14, top: 10, bottom: 24 },
    tooltip: { ...tooltip, trigger: 'axis' },
    xAxis: { ...axis, type: 'time', axisLabel: label },
    yAxis: {
      type: 'value',
      scale: true,
      axisLabel: label,
      splitLine: { lineStyle: { color: palette.line, opacity: 0.6 } },
    },
    series: [
      {
        type: 'line',
        color: palette.accent,
        symbol: 'circle',
        showSymbol: points.length <= DOTS_MAX,
        lineStyle: { width: 1.6 },
        data: points,
      },
    ],
  };
}
