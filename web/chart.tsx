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

/** A shorter drag is a click. */
const DRAG_PIXELS_MIN = 6;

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
  onSelect,
}: {
  option: EChartsCoreOption;
  label: string;
  kind: 'line' | 'heat' | 'series';
  /** Gets the ends of a stretch of the x axis over which the user has dragged. */
  onSelect?: (from: number, to: number) => void;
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
  const onPointerDown = (event: PointerEvent): void => {
    if (onSelect === undefined || element.current === null || event.button !== 0) return;
    const valueAt = (x: number): number => Number(chart.current?.convertFromPixel({ xAxisIndex: 0 }, x));
    followSelection(element.current, event, (left, right) => onSelect(valueAt(left), valueAt(right)));
  };
  return (
    <div ref={element} class={`chart ${kind}`} role="img" aria-label={label} onPointerDown={onPointerDown} />
  );
}

/** Shades what a drag covers, and reports its edges in pixels. A browser that takes a touch for scrolling cancels the drag. */
function followSelection(
  element: HTMLElement,
  down: PointerEvent,
  onEnd: (left: number, right: number) => void,
): void {
  const { x, width } = element.getBoundingClientRect();
  const edgesAt = ({ clientX }: PointerEvent): number[] =>
    [down.clientX, clientX].map((one) => Math.max(0, Math.min(width, one - x))).sort((a, b) => a - b);
  const shade = ([left, right]: readonly number[]): void => {
    element.style.setProperty('--left', `${left}px`);
    element.style.setProperty('--width', `${right - left}px`);
  };
  const listening = new AbortController();
  const end = (event: PointerEvent): void => {
    listening.abort();
    shade([0, 0]);
    const [left, right] = edgesAt(event);
    if (event.type === 'pointerup' && right - left >= DRAG_PIXELS_MIN) onEnd(left, right);
  };
  const { signal } = listening;
  addEventListener('pointermove', (event) => shade(edgesAt(event)), { signal });
  addEventListener('pointerup', end, { signal });
  addEventListener('pointercancel', end, { signal });
}
