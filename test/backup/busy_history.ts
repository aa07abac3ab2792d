/**
 * Runs each tool on a history of `argv[2]` days with a moment every second, and prints what it has found. The store makes up
 * its objects when it is asked, so only the tools need memory.
 */

import { findResumePoint, type ResumeParts } from '../../src/backup/archiver/resume_point.ts';
import { chooseMoment } from '../../src/backup/history/choose_moment.ts';
import { encodeContent } from '../../src/backup/history/contents.ts';
import { HistoryStore, type NamingStore } from '../../src/backup/history/history_store.ts';
import { listHistory } from '../../src/backup/history/listing.ts';
import { baseName, logName } from '../../src/backup/history/names.ts';
import { namesOf, pathTo, readOutline } from '../../src/backup/history/outline.ts';
import { prune } from '../../src/backup/history/pruning.ts';
import { verifyHistory } from '../../src/backup/history/verify_history.ts';
import { Waits } from '../../src/backup/waits.ts';
import type { Outcome } from '../../src/base/errors.ts';
import { NodeClock } from '../../src/io/node/clock.ts';
import type { ArchivedPage } from '../../src/io/object_store.ts';
import type { Steps } from '../../src/io/steps.ts';

const [START_MS, DAY, BASE_EVERY, PAGE] = [1_800_000_000_000, 86_400, 21_600, 1000];
const [history, writer] = ['282bc2eecd47', '20e509688653'];
const count = Number(process.argv[2]) * DAY;
const LOG = encodeContent({ previous: null, mark: 0, positions: [], runs: [] });
const BASE = encodeContent({ groups: [], files: [] });
const FORMATS = { formatTime: String, formatBytes: String };

const stampAt = (at: number) => ({ timeMs: START_MS + 1000 * at, history, writer, sequence: at + 1 });
const logAt = (at: number) =>
  logName({ ...stampAt(at), previousWriter: at === 0 ? '0' : writer, isMoment: true });
const bases = new Set<string>();
for (let at = 0; at < count; at += BASE_EVERY) bases.add(baseName({ ...stampAt(at), firstSequence: at + 1 }));
let removedLogs = 0;

function pageOf(folder: string, after: string) {
  if (folder !== 'log/') return { names: folder === 'bases/' ? [...bases] : [], hasMore: false };
  let from = Math.max(removedLogs, Math.floor((Number(after.slice(4, 18)) - START_MS) / 1000));
  while (logAt(from) <= after) from++;
  const length = Math.max(0, Math.min(PAGE, count - from));
  return { names: Array.from({ length }, (_none, at) => logAt(from + at)), hasMore: from + length < count };
}

/** Answers at once, so that the steps need no event loop. */
const answer = <Value>(done: (outcome: Outcome<Value>) => void, value: Value) => done({ ok: true, value });
const objects: Partial<NamingStore> = {
  address: 's3://busy',
  list: (folder, after, done) => answer(done, pageOf(folder, after)),
  get: (name, done) => answer(done, name.startsWith('log/') ? LOG : BASE),
  put: (_name, _bytes, done) => answer(done, undefined),
  remove(names, done) {
    for (const name of names) if (!bases.delete(name) && name.startsWith('log/')) removedLogs++;
    answer(done, undefined);
  },
};
const store = new HistoryStore(
  {
    archived: (_folder: string, _after: string, done: (outcome: Outcome<ArchivedPage>) => void) =>
      answer(done, { names: [], next: null }),
    ...objects,
  } as NamingStore,
  new Waits(new NodeClock()),
);

function run<Value>(steps: Steps<Value>): Value {
  for (;;) {
    const next = steps.next();
    if (next.done === true) return next.value;
  }
}

const outline = run(readOutline(store));
const inspect = run(listHistory(store, outline, 200)).items.filter(({ type }) => type === 'span').length;
const query = { ...FORMATS, timeMs: START_MS + 1000 * (DAY - 2), history: null, historyOption: '' };
const { log, stretch } = run(chooseMoment(store, outline, query));
const path = pathTo(stretch, log.sequence, stretch.base?.firstSequence);
const restore = path.reduce((sum, part) => sum + run(namesOf(store, part)).length, 0);
const { objects: verify, damage } = run(
  verifyHistory(store, outline, { ...FORMATS, compressions: [], onProgress: () => {} }),
);
const start = run(findResumePoint({ store } as ResumeParts, history, Number.POSITIVE_INFINITY)).from?.log
  .sequence;
run(prune(store, { fromMs: START_MS + 1000 * (count - DAY), piecesFromMs: 0 }));
process.stdout.write(JSON.stringify({ inspect, restore, verify, damage, start, kept: count - removedLogs }));
