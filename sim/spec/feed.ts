/**
 * Checks a page of the change feed against the reference model. The server chooses where a page ends. Every change in the
 * page must be true, and no change up to its end may be missing.
 */
import { fromUtf8 } from '../../src/codec/bytes.ts';
import type { LongRead } from '../../src/kv/request.ts';
import type { Answer } from './answer.ts';
import { matchesGlob } from './glob.ts';
import type { ReferenceModel } from './model.ts';

export interface FeedWindow {
  /** The commit index when the request was sent; `answeredAt` is the commit index when the reply arrived. */
  readonly askedAt: number;
  readonly answeredAt: number;
  /** The state machine's time when the page was read. */
  readonly atMs: number;
}

interface Change {
  readonly revision: number;
  readonly word: string;
  /** Null: the bucket was dropped. */
  readonly key: string | null;
  readonly value: string | null;
}

/** Returns why the page is wrong, or null if it is right. */
export function feedProblem(
  model: ReferenceModel,
  read: Extract<LongRead, { type: 'feed' }>,
  answer: Answer,
  { askedAt, answeredAt, atMs }: FeedWindow,
): string | null {
  const page = readAnswer(answer, read);
  if (page === null) return 'is not a feed page';
  const { through, changes } = page;
  // The page must reflect every entry that the model has applied.
  const least = Math.max(askedAt, model.revision);
  const since = read.since ?? least;
  if (through < since || through > answeredAt) return `ends at ${through}, of ${answeredAt}`;
  if (changes.length < read.limit && through < least)
    return `ends at ${through}, although the page is not full and more changes exist`;
  const last = changes.at(-1)?.revision ?? 0;
  if (changes.filter(({ revision }) => revision < last).length >= read.limit) return 'is above its limit';
  for (const [at, { revision }] of changes.entries()) {
    const before = changes[at - 1]?.revision ?? since + (read.since === null ? 0 : 1);
    if (revision < before || revision > through) return `reports revision ${revision} out of order`;
  }
  const prefix = fromUtf8(read.prefix);
  const isShown = (key: string): boolean =>
    key.startsWith(prefix) && (read.visible?.some((pattern) => matchesGlob(fromUtf8(pattern), key)) ?? true);
  const cells = new Map([...model.cellsOf(read.bucket)].filter(([key]) => isShown(key)));
  const isThere = (key: string): boolean => {
    const cell = cells.get(key);
    return cell !== undefined && cell.text !== null && cell.expiresAtMs > atMs;
  };
  for (const { revision, word, key, value } of changes) {
    if (key === null) {
      if (word !== 'drop' || revision > model.droppedAt(read.bucket))
        return `reports a wrong drop at ${revision}`;
    } else if (!isShown(key)) {
      return `reports ${key}, which the prefix or the user's rights exclude`;
    } else if (word === 'delete' ? isThere(key) : word !== 'set' || !isThere(key)) {
      return `wrongly reports '${word}' for ${key}`;
    } else if (word === 'set' && (cells.get(key)?.text !== value || cells.get(key)?.revision !== revision)) {
      return `wrongly reports that ${key} is '${value}' from ${revision}`;
    }
  }
  const latest = new Map(changes.map(({ key, revision }) => [key, revision]));
  const isMissing = (key: string | null, revision: number): boolean =>
    revision > since && revision <= through && (latest.get(key) ?? 0) < revision;
  if (isMissing(null, model.droppedAt(read.bucket))) return 'skips a drop';
  for (const [key, { revision, expiresAtMs }] of cells) {
    // An expired key may be missing, because the feed reports it only once it has been deleted.
    if (expiresAtMs > atMs && isMissing(key, revision)) return `skips ${key} at ${revision}`;
  }
  return null;
}

/** Returns null if the answer is not shaped like a feed page. */
function readAnswer(
  answer: Answer,
  { withTypes }: Extract<LongRead, { type: 'feed' }>,
): { readonly through: number; readonly changes: readonly Change[] } | null {
  if (!Array.isArray(answer)) return null;
  const [through, list] = answer as Answer[];
  if (typeof through !== 'number' || !Array.isArray(list)) return null;
  const changes: Change[] = [];
  for (const change of list as Answer[]) {
    if (!Array.isArray(change) || change.length !== (withTypes ? 5 : 4)) return null;
    const [revision, word, key, value, type] = change as Answer[];
    // The model's keys hold strings only.
    if (withTypes && type !== (word === 'set' ? 'string' : null)) return null;
    if (typeof revision !== 'number' || typeof word !== 'string') return null;
    if ([key, value].some((text) => typeof text !== 'string' && text !== null)) return null;
    changes.push({ revision, word, key: key as string | null, value: value as string | null });
  }
  return { through, changes };
}
