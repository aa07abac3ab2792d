/** A stored history with two lines of writes under one name, both kinds of notes, and a restored cluster's longer name. */
import { expect, it } from 'vitest';
import { linesOf } from '../../src/backup/history/lines.ts';
import { verifyHistory } from '../../src/backup/history/verify_history.ts';
import { withHistory } from '../../src/cli/history_source.ts';
import { runToEnd } from '../../src/io/node/run_to_end.ts';

it('the notes of a stored history are read', () =>
  withHistory('test/backup/fixtures/lines', { encryptionKeyFile: '' }, async ({ store, outline }) => {
    expect([outline.ends.length, outline.deleting.length]).toEqual([2, 1]);
    const names = (await runToEnd(linesOf(store, outline))).map(({ name }) => name.replace(/\w/g, 'x'));
    const [short, long] = ['x'.repeat(12), 'x'.repeat(20)];
    expect(names).toEqual([`${short}-${short}`, `${short}-${short}`, long]);
    const options = { compressions: [], formatTime: String, onProgress: () => {} };
    expect((await runToEnd(verifyHistory(store, outline, options))).damage).toEqual([]);
  }));
