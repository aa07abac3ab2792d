/** Removes lanes from a record. The playground records every node and client that a visitor might come to use. */
import type { Lane, RunRecord } from '../report/record.ts';

export function keepLanes(record: RunRecord, isKept: (lane: Lane) => boolean): RunRecord {
  const lanes = record.lanes.filter(isKept);
  /** The new position of each lane, or -1. */
  const places = record.lanes.map((lane) => lanes.indexOf(lane));
  const moved = <Item extends { readonly lane: number }>(items: readonly Item[]): Item[] =>
    items.map((item) => ({ ...item, lane: places[item.lane] })).filter(({ lane }) => lane >= 0);
  const { suspect = -1, ...header } = record.header;
  return {
    ...record,
    header: places[suspect] >= 0 ? { ...header, suspect: places[suspect] } : header,
    lanes,
    messages: record.messages
      .map((message) => ({ ...message, from: places[message.from], to: places[message.to] }))
      .filter(({ from, to }) => from >= 0 && to >= 0),
    spans: moved(record.spans),
    marks: moved(record.marks),
    operations: moved(record.operations).map((one) => ({ ...one, node: one.node && places[one.node] })),
  };
}
