import { expect, it } from 'vitest';
import { lossOf } from '../../src/tools/exchange/follow/history.ts';

const after = (offset: number) =>
  `master_replid:b\r\nmaster_replid2:a\r\nsecond_repl_offset:${offset + 1}\r\n`;

it.each([
  ['the backlog has run out', 'a', 900, '', null],
  ['a replica with all writes has taken over', 'b', 900, after(100), null],
  ['a replica without the last write has taken over', 'b', 900, after(99), /older state/],
  ['the same history is at an earlier place', 'a', 99, '', /older state/],
  ['it has restarted without its history', 'b', 900, 'master_replid:b\r\nmaster_replid2:0', /restarted/],
  ['it has changed its history since INFO', 'c', 900, after(100), /restarted/],
])('knows whether Redis has the write at offset 100 if %s', (_what, replicationId, offset, info, why) =>
  expect(lossOf({ replicationId: 'a', offset: 100 }, { replicationId, offset }, info)).toEqual(
    why && expect.stringMatching(why),
  ),
);
