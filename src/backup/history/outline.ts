/**
 * Tells from the names of a store's objects which moments can be restored, and from which base.
 *
 * A busy history has 86,400 log objects a day, so the outline does not hold their names. It sums them up in **stretches**,
 * of which a day has a handful. `namesOf` lists one stretch again when its objects are needed.
 */
import { size } from '../../base/sizes.ts';
import type { Steps } from '../../io/steps.ts';
import type { HistoryStore } from './history_store.ts';
import {
  type BaseName,
  FOLDERS,
  type LogName,
  type NodesName,
  parseBaseName,
  parseDeletingName,
  parseEndName,
  parseLogName,
  parseNodesName,
  parseSwitchName,
  type Stamp,
  type Switch,
  timeInName,
} from './names.ts';

/** A longer time without a moment ends a span. An idle cluster gets a moment every 30 s. */
export const SPAN_BREAK_MS = 75_000;
const STRETCH_OBJECTS_MAX = size('history-stretch-objects', 32_768, 5);

/** Consecutive log objects of one writer, which have the same base and no break between their moments. */
export interface Stretch {
  readonly first: LogName;
  last: LogName;
  /** Both are null if it has only parts. */
  firstMoment: LogName | null;
  lastMoment: LogName | null;
  /** Has the object before `first`, and maybe later ones. Null at the start of a chain, and if that object is gone. */
  readonly previous: Stretch | null;
  /** The earliest object that `previous` leads back to. */
  readonly oldest: LogName;
  /** The newest base from which a replay reaches these objects. */
  readonly base: BaseName | null;
}

/** A stretch whose last moment no other moment follows. */
export type Tip = Stretch & { readonly lastMoment: LogName };

/** The objects of a stretch from one sequence number to another. */
export interface Part {
  readonly stretch: Stretch;
  readonly from: number;
  readonly to: number;
}

/** Its stretch has a base. */
export interface Moment {
  readonly log: LogName;
  readonly stretch: Stretch;
}

/** Moments that follow each other closely. */
export interface Span {
  readonly history: string;
  readonly fromMs: number;
  toMs: number;
}

export class Outline {
  /** Both are in the order of their first times. */
  readonly bases: readonly BaseName[];
  readonly stretches: Stretch[] = [];
  /** See `endName` and `deletingName`. */
  readonly ends: readonly Stamp[];
  readonly deleting: readonly number[];
  readonly switches: readonly Switch[];
  readonly nodes: readonly NodesName[];
  logObjects = 0;
  newestMs = 0;
  readonly #basesAt = new Map<number, BaseName[]>();
  /** The stretches of each writer, in order. */
  readonly #written = new Map<string, Stretch[]>();

  /** @param names Those in `bases/`, in ascending order. */
  constructor(names: readonly string[]) {
    this.bases = names.flatMap((name) => parseBaseName(name) ?? []);
    this.ends = names.flatMap((name) => parseEndName(name) ?? []);
    this.deleting = names.flatMap((name) => parseDeletingName(name) ?? []);
    this.switches = names.flatMap((name) => parseSwitchName(name) ?? []);
    this.nodes = names.flatMap((name) => parseNodesName(name) ?? []);
    for (const base of this.bases)
      this.#basesAt.set(base.timeMs, [...(this.#basesAt.get(base.timeMs) ?? []), base]);
  }

  /** A deletion of older objects is in progress, or was interrupted. */
  get deletingBeforeMs(): number {
    return this.deleting.at(-1) ?? 0;
  }

  /** Call it in the order of the names. */
  add(log: LogName): void {
    const { history, writer, previousWriter, sequence } = log;
    const previous = this.stretchOf({ history, writer: previousWriter, sequence: sequence - 1 });
    const oldest = previous?.oldest ?? log;
    const own = this.#basesAt
      .get(log.timeMs)
      ?.find((base) => isSame(base, log) && base.firstSequence >= oldest.sequence);
    let stretch = previous;
    if (stretch === null || own !== undefined || !mayExtend(stretch, log)) {
      const base = own ?? previous?.base ?? null;
      stretch = { first: log, last: log, firstMoment: null, lastMoment: null, previous, oldest, base };
      this.stretches.push(stretch);
      if (this.#written.get(writer)?.push(stretch) === undefined) this.#written.set(writer, [stretch]);
    }
    stretch.last = log;
    if (log.isMoment) {
      stretch.firstMoment ??= log;
      stretch.lastMoment = log;
    }
    this.logObjects++;
    this.newestMs = log.timeMs;
  }

  /** Null if the store lacks that log object. */
  stretchOf({ history, writer, sequence }: Omit<Stamp, 'timeMs'>): Stretch | null {
    const found = this.#written
      .get(writer)
      ?.findLast(({ first }) => first.sequence <= sequence && first.history === history);
    return found !== undefined && sequence <= found.last.sequence ? found : null;
  }

  /** In the order of their last moments. They need not have a base. */
  tips(): Tip[] {
    const tips = new Set(this.stretches.filter((stretch): stretch is Tip => stretch.lastMoment !== null));
    for (let child of [...tips] as Stretch[]) {
      while (child.previous?.lastMoment === null) child = child.previous;
      const parent = child.previous as Tip | null;
      if (parent !== null && parent.lastMoment.sequence < child.first.sequence) tips.delete(parent);
    }
    return [...tips].sort((a, b) => a.lastMoment.timeMs - b.lastMoment.timeMs);
  }
}

export interface OutlineOptions {
  /** Leaves out the log before this time. */
  readonly fromMs?: number;
  readonly onProgress?: (objects: number) => void;
}

/** A base is stored after its log objects, so listing the bases first finds none without them. */
export function* readOutline(
  store: HistoryStore,
  { fromMs = 0, onProgress }: OutlineOptions = {},
): Steps<Outline> {
  const outline = new Outline(yield* store.list(FOLDERS.bases, (name) => name));
  yield* store.scan(FOLDERS.log, { after: FOLDERS.log + timeInName(fromMs) }, function* (names) {
    for (const name of names) {
      const log = parseLogName(name);
      if (log !== null) outline.add(log);
    }
    onProgress?.(outline.logObjects);
    yield null;
  });
  return outline;
}

/** The chain that leads to an object of the stretch, from the sequence number `from` on, in order. */
export function pathTo(last: Stretch, sequence: number, from = 0): Part[] {
  const parts: Part[] = [];
  for (
    let stretch: Stretch | null = last, to = sequence;
    stretch !== null && to >= from;
    stretch = stretch.previous
  ) {
    parts.push({ stretch, from: Math.max(from, stretch.first.sequence), to });
    to = stretch.first.sequence - 1;
  }
  return parts.reverse();
}

/** All bases from which a replay reaches the stretch, the newest first. */
export function basesOf(last: Stretch): BaseName[] {
  const bases = pathTo(last, last.first.sequence).flatMap(({ stretch }) => stretch.base ?? []);
  return [...new Set(bases)].reverse();
}

/** @throws EnvelopeError `DAMAGED_OBJECT` if one has been deleted since the outline was read. */
export function* namesOf(
  store: HistoryStore,
  { stretch: { first, last }, from, to }: Part,
): Steps<LogName[]> {
  const logs: LogName[] = [];
  const range = {
    after: FOLDERS.log + timeInName(first.timeMs),
    before: FOLDERS.log + timeInName(last.timeMs + 1),
  };
  yield* store.scan(FOLDERS.log, range, function* (names) {
    for (const log of names.flatMap((name) => parseLogName(name) ?? []))
      if (
        log.writer === first.writer &&
        log.history === first.history &&
        log.sequence === from + logs.length &&
        log.sequence <= to
      )
        logs.push(log);
    yield null;
  });
  if (from + logs.length > to) return logs;
  throw store.missing(`${FOLDERS.log}*-${first.history}-${first.writer}-${from + logs.length}-*`);
}

/**
 * The spans of some stretches of one history, in order. Those of two writers are merged.
 * @param parts Has the sequence number up to which each counts, and with each stretch those before it.
 */
export function spansOf(parts: ReadonlyMap<Stretch, number>): Span[] {
  const spanAt = new Map<Stretch | null, Span | undefined>();
  const spans: Span[] = [];
  for (const [stretch, to] of [...parts].sort(([a], [b]) => a.first.timeMs - b.first.timeMs)) {
    const { firstMoment, lastMoment, base, previous } = stretch;
    let span = spanAt.get(previous);
    if (firstMoment !== null && lastMoment !== null && base !== null && firstMoment.sequence <= to) {
      const { history, timeMs } = firstMoment;
      // Where another writer has branched off, the time of the branch stands for the end.
      const branch =
        lastMoment.sequence > to
          ? [...parts.keys()].find((next) => next.previous === stretch && next.first.sequence === to + 1)
          : undefined;
      if (span === undefined || timeMs > span.toMs + SPAN_BREAK_MS) {
        span = { history, fromMs: timeMs, toMs: timeMs };
        spans.push(span);
      }
      span.toMs = Math.max(span.toMs, Math.min(lastMoment.timeMs, branch?.first.timeMs ?? lastMoment.timeMs));
    }
    spanAt.set(stretch, span);
  }
  const merged: Span[] = [];
  for (const span of spans.sort((a, b) => a.fromMs - b.fromMs)) {
    const earlier = merged.at(-1);
    if (earlier !== undefined && span.fromMs <= earlier.toMs)
      earlier.toMs = Math.max(earlier.toMs, span.toMs);
    else merged.push(span);
  }
  return merged;
}

export function isSame(a: Stamp, b: Stamp): boolean {
  return a.sequence === b.sequence && a.writer === b.writer && a.history === b.history;
}

function mayExtend({ first, last, lastMoment }: Stretch, log: LogName): boolean {
  return (
    last.writer === log.writer &&
    last.sequence + 1 === log.sequence &&
    log.sequence - first.sequence < STRETCH_OBJECTS_MAX.value &&
    (!log.isMoment || lastMoment === null || log.timeMs <= lastMoment.timeMs + SPAN_BREAK_MS)
  );
}
