/**
 * Deletes what no kept moment needs. Kept are the moments from a time on, and in each line of writes the one before them. So
 * that time itself can be restored, and a line that has ended keeps its last moment until `deleteHistory` names it, or until
 * its successor has that time.
 *
 * Bases go first and pieces last, so an interruption never leaves a moment that looks restorable and is not.
 */
import { EnvelopeError } from '../../base/errors.ts';
import { sometimes } from '../../base/rare.ts';
import { size } from '../../base/sizes.ts';
import type { Steps } from '../../io/steps.ts';
import { describeLines, type Formats } from './choose_moment.ts';
import { type BaseObject, encodeContent } from './contents.ts';
import type { HistoryStore } from './history_store.ts';
import { firstMsOf, type Line, linesNamed, linesOf, partsOf } from './lines.ts';
import {
  type BaseName,
  baseName,
  clusterOf,
  deletingName,
  endName,
  FOLDERS,
  nodesName,
  parseBaseName,
  parseBurstsName,
  parseDropsName,
  parseLogName,
  parsePieceName,
  type Stamp,
  switchName,
  timeInName,
} from './names.ts';
import {
  basesOf,
  isSame,
  type Outline,
  pathTo,
  readOutline,
  SPAN_BREAK_MS,
  type Stretch,
} from './outline.ts';
import { GRACE_MS, lackOf, newestBase } from './pieces.ts';
import { clusterOfLine, switchesFrom } from './switches.ts';

/** The bases are read once for this many old pieces. */
const PIECES_AT_ONCE = size('history-pruned-pieces', 200_000, 20);

export interface Keeping {
  readonly fromMs: number;
  /** Younger pieces may belong to a base that is being uploaded. */
  readonly piecesFromMs: number;
}

interface Deletion {
  /** No later object is deleted. */
  readonly beforeMs: number;
  readonly bases: readonly BaseName[];
  /** For log objects, and their drops and bursts. */
  readonly isDeleted: (stamp: Stamp) => boolean;
  readonly piecesFromMs: number;
}

/** Returns how many objects it has deleted. */
export function* prune(store: HistoryStore, keeping: Keeping): Steps<number> {
  const fromMs = Math.floor(keeping.fromMs);
  const outline = yield* readOutline(store);
  const lines = yield* linesOf(store, outline);
  // The log that tells two lines of one history apart is about to go.
  for (const { name, end } of lines) {
    const { lastMoment } = end;
    if (
      name !== lastMoment.history &&
      lastMoment.timeMs < fromMs &&
      !outline.ends.some((one) => isSame(one, lastMoment))
    )
      yield* store.put(endName(lastMoment), encodeContent({}));
  }
  const isReplaced = (line: Line): boolean =>
    line.end.lastMoment.timeMs < fromMs &&
    switchesFrom(outline, lines, line).some(({ successor }) =>
      lines.some((later) => clusterOfLine(later) === successor && firstMsOf(later) <= fromMs),
    );
  const needed = yield* neededOf(
    store,
    outline,
    lines.filter((line) => !isReplaced(line)),
    fromMs,
  );
  const bases = outline.bases.filter((base) => base.timeMs < fromMs && !needed.bases.has(base));
  const isDeleted = (stamp: Stamp): boolean => {
    const stretch = outline.stretchOf(stamp);
    // These are drops whose log object is gone, or objects that were stored after the listing.
    if (stretch === null) return stamp.timeMs < (needed.oldestMs.get(stamp.history) ?? fromMs);
    const range = needed.ranges.get(stretch);
    if (range === undefined) return true;
    return stamp.sequence < range.from || stamp.sequence > range.to;
  };
  if (bases.length > 0) sometimes('a base is pruned');
  return yield* remove(store, outline, { ...keeping, beforeMs: fromMs, bases, isDeleted });
}

/**
 * Deletes all of a history, or of one of its lines. Returns how many objects that were.
 * @throws EnvelopeError `USAGE`
 */
export function* deleteHistory(
  store: HistoryStore,
  outline: Outline,
  name: string,
  options: Formats & { readonly nowMs: number },
): Steps<number> {
  const { address } = store.objects;
  // Reading a base proves the key, before anything is written or deleted.
  yield* newestBase(store);
  const lines = yield* linesOf(store, outline);
  const named = linesNamed(lines, name);
  if (named.length > 1)
    throw new EnvelopeError(
      'USAGE',
      `${name} stands for several histories: name one\n${yield* describeLines(store, named, options)}`,
    );
  const history = named[0]?.end.first.history ?? name;
  const others = partsOf({
    tips: lines.flatMap((line) => (line.end.first.history === history && line !== named[0] ? line.tips : [])),
  });
  const own = named.length === 0 ? null : partsOf(named[0]);
  const isDeleted = (stamp: Stamp): boolean => {
    if (stamp.history !== history) return false;
    const stretch = outline.stretchOf(stamp);
    return (
      others.size === 0 ||
      (stretch !== null && own?.has(stretch) === true && stamp.sequence > (others.get(stretch) ?? 0))
    );
  };
  const bases = outline.bases.filter(isDeleted);
  const newestMs = [...bases, ...outline.stretches.map(({ last }) => last).filter(isDeleted)].reduce(
    (most, { timeMs }) => Math.max(most, timeMs),
    -1,
  );
  if (newestMs < 0)
    throw new EnvelopeError('USAGE', `${address} has no history ${name}: see envelopedb inspect`);
  if (Math.abs(options.nowMs - newestMs) < SPAN_BREAK_MS)
    throw new EnvelopeError(
      'USAGE',
      `history ${name} was written at ${options.formatTime(newestMs)}, so its cluster may be running: stop its backup, and wait ${SPAN_BREAK_MS / 1000} s`,
    );
  return yield* remove(store, outline, {
    beforeMs: newestMs + 1,
    bases,
    isDeleted,
    piecesFromMs: options.nowMs - GRACE_MS,
  });
}

function* neededOf(store: HistoryStore, outline: Outline, lines: readonly Line[], fromMs: number) {
  const kept = new Set(outline.stretches.filter(({ last }) => last.timeMs >= fromMs));
  /** The stretches that have the oldest kept moment of a line. */
  const oldest = new Set<Stretch>();
  for (const line of lines) {
    const stretches = [...partsOf(line).keys()];
    // The moments of a stretch are not known one by one, so this may be a little early.
    let ownFromMs = 0;
    for (const { base, firstMoment, lastMoment } of stretches) {
      if (base === null || firstMoment === null || lastMoment === null || firstMoment.timeMs > fromMs)
        continue;
      const timeMs =
        lastMoment.timeMs <= fromMs
          ? lastMoment.timeMs
          : Math.max(firstMoment.timeMs, fromMs - SPAN_BREAK_MS);
      ownFromMs = Math.max(ownFromMs, timeMs);
    }
    // The objects after that moment may lead to one that is being stored, and parts bear the time of the object before them.
    const own = new Set(stretches);
    for (const stretch of outline.stretches)
      if (stretch.lastMoment === null && stretch.previous !== null && own.has(stretch.previous))
        own.add(stretch);
    for (const stretch of own)
      if (stretch === line.end || stretch.last.timeMs >= (ownFromMs || fromMs)) {
        kept.add(stretch);
        if (stretch.first.timeMs <= fromMs) oldest.add(stretch);
      }
  }
  const bases = new Set<BaseName | null>();
  const ranges = new Map<Stretch, { from: number; to: number }>();
  const oldestMs = new Map<string, number>();
  const isWhole = new Map<BaseName, boolean>();
  for (const stretch of kept) {
    let { base } = stretch;
    // An earlier base stays as long as a restore would need it in place of a damaged one.
    const candidates = oldest.has(stretch) ? basesOf(stretch) : [];
    for (const candidate of candidates.length > 1 ? candidates : []) {
      if (!isWhole.has(candidate)) isWhole.set(candidate, (yield* lackOf(store, candidate)) === null);
      if (!isWhole.get(candidate)) continue;
      base = candidate;
      break;
    }
    bases.add(base);
    // The first base of a chain may still be on its way.
    for (const part of pathTo(stretch, stretch.last.sequence, base?.firstSequence ?? 0)) {
      const { from, to } = ranges.get(part.stretch) ?? part;
      ranges.set(part.stretch, { from: Math.min(from, part.from), to: Math.max(to, part.to) });
      const { history, timeMs } = part.stretch.first;
      oldestMs.set(history, Math.min(timeMs, oldestMs.get(history) ?? fromMs));
    }
  }
  return { bases, ranges, oldestMs };
}

function* remove(store: HistoryStore, outline: Outline, deletion: Deletion): Steps<number> {
  const { beforeMs, bases, isDeleted, piecesFromMs } = deletion;
  const notes = new Set(outline.deleting.filter((timeMs) => timeMs <= beforeMs).map(deletingName));
  const hasLog = outline.stretches.some(({ first, last }) => isDeleted(first) || isDeleted(last));
  if ((bases.length > 0 || hasLog) && !notes.has(deletingName(beforeMs))) {
    yield* store.put(deletingName(beforeMs), encodeContent({}));
    notes.add(deletingName(beforeMs));
  }
  yield* store.remove(bases.map(baseName));
  let count = bases.length;
  for (const [folder, parse] of [
    [FOLDERS.log, parseLogName],
    [FOLDERS.drops, parseDropsName],
    [FOLDERS.bursts, parseBurstsName],
  ] as const) {
    yield* store.scan(folder, { before: folder + timeInName(beforeMs) }, function* (names) {
      const unneeded = names.filter((name) => {
        const stamp = parse(name);
        return stamp !== null && isDeleted(stamp);
      });
      count += unneeded.length;
      yield* store.remove(unneeded);
    });
  }
  yield* store.remove([...notes, ...outline.ends.filter(isDeleted).map(endName)]);
  yield* store.remove(outdatedNotes(outline, deletion));
  return count + (yield* removeUnusedPieces(store, piecesFromMs));
}

/** A switch is noted as long as its successor is there, since a follower of the ancestor may still come. */
function outdatedNotes({ switches, nodes, stretches }: Outline, { beforeMs, isDeleted }: Deletion): string[] {
  const isGone = (cluster: string): boolean => {
    const own = stretches.filter(({ first }) => clusterOf(first.history) === cluster);
    return own.length > 0 && own.every(({ first, last }) => isDeleted(first) && isDeleted(last));
  };
  const replaced = nodes.filter(({ fingerprint, timeMs }) =>
    nodes.some(
      (later) => later.fingerprint === fingerprint && timeMs < later.timeMs && later.timeMs < beforeMs,
    ),
  );
  return [
    ...switches.filter(({ successor }) => isGone(successor)).map(switchName),
    ...replaced.map(nodesName),
  ];
}

function* removeUnusedPieces(store: HistoryStore, fromMs: number): Steps<number> {
  const unused = new Set<string>();
  let count = 0;
  function* removeUnused(): Steps<void> {
    for (const base of unused.size === 0 ? [] : yield* store.list(FOLDERS.bases, parseBaseName)) {
      // If a base cannot be read, its error ends the pruning: any piece may be one of its own.
      const { files } = yield* store.read<BaseObject>(baseName(base));
      for (const { pieces } of files) for (const name of pieces) unused.delete(name);
    }
    yield* store.remove([...unused]);
    count += unused.size;
    unused.clear();
  }
  yield* store.scan(FOLDERS.pieces, {}, function* (names) {
    for (const name of names) if ((parsePieceName(name)?.timeMs ?? fromMs) < fromMs) unused.add(name);
    if (unused.size >= PIECES_AT_ONCE.value) yield* removeUnused();
  });
  yield* removeUnused();
  return count;
}
