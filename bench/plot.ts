/** Bar charts of benches, as SVG files. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

export interface Plot {
  readonly title: string;
  readonly categories: readonly string[];
  /** Maps each series name to one value per category. Null means not measured. */
  readonly series: Readonly<Record<string, readonly (number | null)[]>>;
}

/** The Okabe-Ito palette, which colour-blind readers can tell apart. */
const COLOURS = ['#0072b2', '#e69f00', '#009e73', '#999999', '#cc79a7', '#56b4e9'];

export async function writePlot(path: string, { title, categories, series }: Plot): Promise<void> {
  const { init } = await import('echarts');
  const height = 90 + categories.length * (12 + 14 * Object.keys(series).length);
  const chart = init(null, null, { renderer: 'svg', ssr: true, width: 760, height });
  chart.setOption({
    animation: false,
    backgroundColor: '#fff',
    color: COLOURS,
    title: { text: title, left: 10, top: 8, textStyle: { fontSize: 14 } },
    legend: { top: 32, left: 10, itemGap: 24 },
    grid: {
      top: 60,
      bottom: 28,
      left: 20 + 7 * Math.max(...categories.map(({ length }) => length)),
      right: 60,
    },
    xAxis: { type: 'value' },
    yAxis: { type: 'category', data: categories, inverse: true },
    series: Object.entries(series).map(([name, values]) => ({
      name,
      type: 'bar',
      data: values.map((value) => (value === null ? null : Number(value.toPrecision(3)))),
      label: { show: true, position: 'right', fontSize: 11 },
    })),
  });
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `${chart.renderToSVGString()}\n`);
  chart.dispose();
}
