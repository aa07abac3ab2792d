/** An ECharts canvas. Tooltips are drawn on the canvas too, since the page's policy allows no markup from strings. */
import { HeatmapChart, LineChart } from 'echarts/charts';
import {
  GridComponent,
  MarkLineComponent,
  TooltipComponent,
  VisualMapContinuousComponent,
} from 'echarts/components';
import { type EChartsCoreOption, type EChartsType, init, use } from 'echarts/core';
import { CanvasRenderer } from 'echarts/renderers';
import { useEffect, useRef } from 'preact/hooks';
import type { Palette } from '../src/display/page/palette.js';

use([
  LineChart,
  HeatmapChart,
  GridComponent,
  MarkLineComponent,
  TooltipComponent,
  VisualMapContinuousComponent,
  CanvasRenderer,
]);

// The library empties its element by assigning the empty string as markup. Every other string stays refused.
(
  globalThis as { trustedTypes?: { createPolicy(name: string, rules: object): void } }
).trustedTypes?.createPolicy('default', {
  createHTML: (text: string) => (text === '' ? text : null),
});

/** The colours of the parts that all charts have. */
export function frameOf({ paper, line, ink, faint }: Palette) {
  return {
    label: { color: faint, fontSize: 11, hideOverlap: true },
    axis: { axisLine: { lineStyle: { color: line } }, axisTick: { show: false } },
    tooltip: {
      renderMode: 'richText',
      confine: true,
      backgroundColor: paper,
      borderColor: line,
      textStyle: { color: ink, fontSize: 12 },
    },
  };
}

export function Chart({
  option,
  label,
  kind,
}: {
  option: EChartsCoreOption;
  label: string;
  kind: 'line' | 'heat' | 'series';
}) {
  const element = useRef<HTMLDivElement>(null);
  const chart = useRef<EChartsType | null>(null);
  useEffect(() => {
    if (element.current === null) return undefined;
    const made = init(element.current);
    chart.current = made;
    const observer = new ResizeObserver(() => made.resize());
    observer.observe(element.current);
    return () => {
      observer.disconnect();
      // A slow machine paints in several frames. The rest of such a paint throws if the chart is disposed of before it.
      made.clear();
      requestAnimationFrame(() => made.dispose());
    };
  }, []);
  useEffect(() => chart.current?.setOption(option, { replaceMerge: 'series' }), [option]);
  return <div ref={element} class={`chart ${kind}`} role="img" aria-label={label} />;
}
