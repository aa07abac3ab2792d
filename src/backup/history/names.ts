/**
 * The names of a history's objects (docs/formats/history.md). Objects never change, and no two writers use one name. The
 * names alone tell which moments can be restored, so a listing reads no log object.
 *
 * A writer numbers its log objects, and names the writer of the one before. So each log object leads back along one **chain**
 * without a gap, also where two writers have continued the same object.
 */

import type { Random } from '../../io/random.ts';

export const FOLDERS = {
  log: 'log/',
  bases: 'bases/',
  drops: 'drops/',
  bursts: 'bursts/',
  pieces: 'pieces/',
} as const;
/** Stands for the writer before the first object of a chain. */
export const NO_WRITER = '0';
/** A backup whose cluster does not continue the log under its name adds this many digits to it. */
export const LINE_DIGITS = 6;
/** The length of the name that a cluster has, without and with an origin. */
const CLUSTER_DIGITS = [12, 20];

/** Identifies a log object. Bases, drops and bursts carry the identity of theirs. */
export interface Stamp {
  /** Rises along a chain. */
  readonly timeMs: number;
  readonly history: string;
  readonly writer: string;
  /** From 1 in each chain. */
  readonly sequence: number;
}

export interface LogName extends Stamp {
  readonly previousWriter: string;
  /** The object ends in a cut, at its time. Otherwise it is a part of the entries before one. */
  readonly isMoment: boolean;
}

/** The stamp is that of the first moment that the base serves. */
export interface BaseName extends Stamp {
  /** The replay begins with this log object. */
  readonly firstSequence: number;
}

export interface PieceName {
  /** Of the content. */
  readonly fingerprint: string;
  /** Of the upload. */
  readonly timeMs: number;
}

/** A cluster descends from another through promotions. Both names are as the clusters know them. */
export interface Switch {
  readonly successor: string;
  readonly ancestor: string;
  /** The ancestor's last moment that was taken over. */
  readonly timeMs: number;
  /** The ancestor had retired, so it has no later writes. */
  readonly isPlanned: boolean;
}

export interface NodesName {
  readonly timeMs: number;
  /** A hash of the addresses that the backup was given. */
  readonly fingerprint: string;
}

const TIME = String.raw`(\d{14})`;
const STAMP = String.raw`${TIME}-([0-9a-f]+)-([0-9a-f]+)-(\d{1,15})`;
const LOG = new RegExp(String.raw`^log/${STAMP}-([0-9a-f]+)(\.part)?$`);
const BASE = new RegExp(String.raw`^bases/${STAMP}-(\d{1,15})$`);
const END = new RegExp(String.raw`^bases/${STAMP}\.end$`);
const DELETING = new RegExp(String.raw`^bases/${TIME}\.deleting$`);
const SWITCH = new RegExp(String.raw`^bases/${TIME}-([0-9a-f]+)-([0-9a-f]+)\.(switch|failover)$`);
const NODES = new RegExp(String.raw`^bases/${TIME}-([0-9a-f]+)\.nodes$`);
const DROPS = new RegExp(`^drops/${STAMP}$`);
const BURSTS = new RegExp(`^bursts/${STAMP}$`);
const PIECE = new RegExp(`^pieces/([0-9a-f]+)-${TIME}$`);

export function drawWriter(random: Random): string {
  return [0, 1]
    .map(() =>
      random
        .below(2 ** 24)
        .toString(16)
        .padStart(6, '0'),
    )
    .join('');
}

/** The history's name as its cluster knows it, without the digits that a backup may have added. */
export function clusterOf(history: string): string {
  return CLUSTER_DIGITS.includes(history.length - LINE_DIGITS) ? history.slice(0, -LINE_DIGITS) : history;
}

/** Milliseconds since the Unix epoch, padded so that names sort by time. */
export function timeInName(timeMs: number): string {
  return String(Math.max(0, timeMs)).padStart(14, '0');
}

export function stampText({ timeMs, history, writer, sequence }: Stamp): string {
  return `${timeInName(timeMs)}-${history}-${writer}-${sequence}`;
}

export function logName(log: LogName): string {
  return `${FOLDERS.log}${stampText(log)}-${log.previousWriter}${log.isMoment ? '' : '.part'}`;
}

export function baseName(base: BaseName): string {
  return `${FOLDERS.bases}${stampText(base)}-${base.firstSequence}`;
}

export function dropsName(stamp: Stamp): string {
  return FOLDERS.drops + stampText(stamp);
}

export function burstsName(stamp: Stamp): string {
  return FOLDERS.bursts + stampText(stamp);
}

export function pieceName({ fingerprint, timeMs }: PieceName): string {
  return `${FOLDERS.pieces}${fingerprint}-${timeInName(timeMs)}`;
}

/** The note that this moment ends a line of writes, which no later chain continues. */
export function endName(stamp: Stamp): string {
  return `${FOLDERS.bases}${stampText(stamp)}.end`;
}

/** The note that objects before this time are being deleted, so that what is left of them is no damage. */
export function deletingName(beforeMs: number): string {
  return `${FOLDERS.bases}${timeInName(beforeMs)}.deleting`;
}

/** See `switches.ts`. */
export function switchName({ timeMs, successor, ancestor, isPlanned }: Switch): string {
  return `${FOLDERS.bases}${timeInName(timeMs)}-${successor}-${ancestor}.${isPlanned ? 'switch' : 'failover'}`;
}

/** See `known_nodes.ts`. */
export function nodesName({ timeMs, fingerprint }: NodesName): string {
  return `${FOLDERS.bases}${timeInName(timeMs)}-${fingerprint}.nodes`;
}

/** Like the other parsers, it returns null for a name that no backup has written. */
export function parseLogName(name: string): LogName | null {
  const parts = LOG.exec(name);
  const log = parts && { ...stampIn(parts), previousWriter: parts[5], isMoment: parts[6] === undefined };
  return ifNamed(name, log, logName);
}

export function parseBaseName(name: string): BaseName | null {
  const parts = BASE.exec(name);
  return ifNamed(name, parts && { ...stampIn(parts), firstSequence: Number(parts[5]) }, baseName);
}

export function parseDropsName(name: string): Stamp | null {
  const parts = DROPS.exec(name);
  return ifNamed(name, parts && stampIn(parts), dropsName);
}

export function parseBurstsName(name: string): Stamp | null {
  const parts = BURSTS.exec(name);
  return ifNamed(name, parts && stampIn(parts), burstsName);
}

export function parsePieceName(name: string): PieceName | null {
  const parts = PIECE.exec(name);
  return ifNamed(name, parts && { fingerprint: parts[1], timeMs: Number(parts[2]) }, pieceName);
}

export function parseEndName(name: string): Stamp | null {
  const parts = END.exec(name);
  return ifNamed(name, parts && stampIn(parts), endName);
}

export function parseDeletingName(name: string): number | null {
  const parts = DELETING.exec(name);
  return parts && Number(parts[1]);
}

export function parseSwitchName(name: string): Switch | null {
  const parts = SWITCH.exec(name);
  if (parts === null) return null;
  return {
    timeMs: Number(parts[1]),
    successor: parts[2],
    ancestor: parts[3],
    isPlanned: parts[4] === 'switch',
  };
}

export function parseNodesName(name: string): NodesName | null {
  const parts = NODES.exec(name);
  return parts && { timeMs: Number(parts[1]), fingerprint: parts[2] };
}

/** Reads what `stampText` has written. */
export function parseStamp(text: string): Stamp | null {
  return parseDropsName(FOLDERS.drops + text);
}

function stampIn([, time, history, writer, sequence]: RegExpExecArray): Stamp {
  return { timeMs: Number(time), history, writer, sequence: Number(sequence) };
}

/** Rejects any other spelling than the one that `nameOf` writes, such as a number with leading zeros. */
function ifNamed<Parsed>(
  name: string,
  parsed: Parsed | null,
  nameOf: (parsed: Parsed) => string,
): Parsed | null {
  return parsed !== null && nameOf(parsed) === name ? parsed : null;
}
