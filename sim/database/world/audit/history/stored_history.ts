/**
 * Looks into a simulated object store without calling it, so that a check takes no time and meets no fault. It follows each
 * log object back by itself, and so is a model for the tool's outline.
 */
import {
  type BaseObject,
  decodeContent,
  type LogObject,
} from '../../../../../src/backup/history/contents.ts';
import {
  type BaseName,
  baseName,
  type LogName,
  logName,
  parseBaseName,
  parseLogName,
  type Stamp,
} from '../../../../../src/backup/history/names.ts';
import type { SimObjectStore } from '../../../../env/object_store.ts';
import type { Ends } from './entry_order.ts';

/** A restorable moment. */
export interface Moment {
  readonly log: LogName;
  /** The newest one that serves it, and the log object with which its replay begins. */
  readonly base: BaseName;
  readonly first: LogName;
}

interface Link {
  readonly log: LogName;
  readonly previous: Link | undefined;
  readonly served: Omit<Moment, 'log'> | undefined;
}

/** @param names In ascending order. */
export function momentsOf(names: readonly string[]): Moment[] {
  const keyOf = ({ writer, sequence }: Pick<Stamp, 'writer' | 'sequence'>): string => `${writer} ${sequence}`;
  const bases = new Map(
    names.flatMap((name) => parseBaseName(name) ?? []).map((base) => [keyOf(base), base]),
  );
  const links = new Map<string, Link>();
  for (const log of names.flatMap((name) => parseLogName(name) ?? [])) {
    const previous = links.get(keyOf({ writer: log.previousWriter, sequence: log.sequence - 1 }));
    const base = bases.get(keyOf(log));
    let first: Pick<Link, 'log' | 'previous'> | undefined = { log, previous };
    while (base && first && first.log.sequence > base.firstSequence) first = first.previous;
    links.set(keyOf(log), {
      log,
      previous,
      served: base && first ? { base, first: first.log } : previous?.served,
    });
  }
  return [...links.values()].flatMap(({ log, served }) => (log.isMoment && served ? { log, ...served } : []));
}

export function endsOf(store: SimObjectStore, { log }: Moment): Ends {
  return contentOf<LogObject>(store, logName(log)).positions;
}

export function replaysSplit(store: SimObjectStore, moment: Moment): boolean {
  return contentOf<BaseObject>(store, baseName(moment.base)).groups.length < endsOf(store, moment).length;
}

/** The time of the oldest log object that a new object builds on. Null if it builds on none, and 0 if that one is gone. */
export function foundationMsOf(store: SimObjectStore, name: string, bytes: Uint8Array): number | null {
  if (parseLogName(name) !== null)
    return parseLogName(decodeContent<LogObject>(bytes, name).previous ?? '')?.timeMs ?? null;
  if (parseBaseName(name) === null) return null;
  return momentsOf([...store.names('log/'), name])[0]?.first.timeMs ?? 0;
}

/** Says which moment from that time on would be lost with these objects, or returns null. */
export function lossOf(store: SimObjectStore, removed: readonly string[], fromMs: number): string | null {
  const names = store.names();
  const moments = momentsOf(names);
  const left = names.filter((name) => !removed.includes(name));
  const leftNames = new Set(momentsOf(left).map(({ log }) => logName(log)));
  // The time itself is restored from the last moment before it.
  const first = moments.findLastIndex(({ log }) => log.timeMs <= fromMs);
  const lost = moments.slice(Math.max(0, first)).find(({ log }) => !leftNames.has(logName(log)));
  if (lost !== undefined) return `the moment ${logName(lost.log)}`;
  for (const base of left.filter((name) => parseBaseName(name) !== null)) {
    const pieces = contentOf<BaseObject>(store, base).files.flatMap((file) => file.pieces);
    if (pieces.some((piece) => removed.includes(piece))) return `a piece of ${base}`;
  }
  return null;
}

function contentOf<Content>({ objects }: SimObjectStore, name: string): Content {
  return decodeContent<Content>(objects.get(name) ?? new Uint8Array(0), name);
}
