import { expect, it } from 'vitest';
import { detailsOf } from '../../../../sim/report/page/details.js';
import { arrowText } from '../../../../sim/report/page/draw_events.js';
import { buildItems, classesIn, spanLabel } from '../../../../sim/report/page/items.js';
import { buildLines } from '../../../../sim/report/page/lines.js';
import { READ, SAMPLE } from '../sample.ts';

const ITEMS = buildItems({
  lanes: SAMPLE.lanes,
  messages: [],
  spans: [],
  marks: [],
  operations: [
    { ...READ, node: null, text: 'withdraw', outcome: 'refused', answer: 'no funds', isOffending: false },
  ],
});

it('offers only the classes that a run has', () => {
  expect(classesIn(ITEMS).map(({ name }) => name)).toEqual(['operation']);
});

it('describes an operation that has no single receiver, and why it was refused', () => {
  expect(buildLines(ITEMS, SAMPLE.lanes).map(({ text }) => text)).toEqual([
    'starts: withdraw',
    'ends: refused, without effect: no funds (withdraw, 400 µs)',
  ]);
  expect(detailsOf(ITEMS[0], SAMPLE.lanes).map(([name]) => name)).not.toContain('asked');
});

it('labels a RESP command by its words', () => {
  const text = '*2 ⏎ $3 ⏎ GET ⏎ $1 ⏎ x';
  expect(arrowText({ ...SAMPLE.messages[0], kind: 'client', text })).toBe('GET x');
});

it('spells out a partition', () => {
  const span = { lane: 0, kind: 'partition', fromUs: 0, toUs: 1, term: 0, text: '3 ╳ 1 2, 2 ↛ 1' } as const;
  expect(spanLabel(span)).toBe('3 cut off from 1 2, 2 cannot reach 1');
});
