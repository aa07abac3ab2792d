/**
 * What a node knows of the standbys, change streams and undos that follow its cluster. Each reports to one node every second, which
 * tells the others. The cluster stores the names of the permanent ones, so that one is missed also after all nodes have restarted.
 */

import {
  FOLLOWER_LIVES,
  FOLLOWER_USES,
  type FollowerLag,
  type FollowerName,
  plainName,
  type ShownFollower,
} from '../../../base/follower_report.ts';
import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import { decodeBytes } from '../../../kv/requests/field_codecs.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import { integerIn, printable } from '../../../protocol/arguments.ts';
import { errorReply, type Reply } from '../../../protocol/reply.ts';
import { HISTORY_KEY, NO_MOMENT } from '../../../wire/backup/history_transfer.ts';
import type { Shards } from '../../cluster/shards.ts';
import { SystemValue } from '../../cluster/system_value.ts';
import { messageTypes } from '../../peers/node_messages.ts';
import type { Services } from '../feature.ts';
import { readSystemKey } from './backup_status.ts';
import { transferReply } from './transfer_reply.ts';

const MessageType = messageTypes({ FollowerReport: 54 });
const FOLLOWERS_KEY = 'followers';
/** The cluster stores so many names, and a node holds the reports of so many more. */
const FOLLOWERS_MAX = 64;
/** A report stands for this long. After that its lag grows with the clock. */
const CURRENT_MS = 3000;
const SILENT_MS = 10_000;

type Named = Pick<FollowerName, 'use' | 'name'>;
type Report = FollowerName & FollowerLag;

/** It exists once a follower that keeps its position has reported, and is null after the last one is forgotten. */
interface Stored {
  /** A restored or promoted cluster has another name, and so no followers. */
  readonly history: string;
  readonly permanent: readonly Named[];
}

export class FollowerStatus {
  readonly #parts: Pick<Services, 'shards' | 'bus' | 'peers'>;
  readonly #keepLog: () => void;
  /** By `idOf`, with the time of their arrival on the monotonic clock. */
  readonly #reports = new Map<string, Report & { readonly atMs: number }>();
  /** For changes only. */
  readonly #value: SystemValue;
  #valueText = 'null';
  /** As last read. The first group cannot be read while it installs a snapshot. */
  #permanent: readonly Named[] = [];
  #isStoring = false;

  constructor(parts: Pick<Services, 'shards' | 'bus' | 'peers'>, keepLog: () => void) {
    this.#parts = parts;
    this.#keepLog = keepLog;
    this.#value = new SystemValue({
      router: parts.shards.first.router,
      key: FOLLOWERS_KEY,
      plural: 'followers',
      limitName: 'fixed',
      adopt: (value) => {
        this.#valueText = fromUtf8(value);
      },
    });
    parts.bus.on(MessageType.FollowerReport, (_from, [, ...words]) => {
      const report = parseReport(words.map(decodeBytes));
      if (report !== null) this.#take(report);
    });
  }

  current(): ShownFollower[] {
    const nowMs = this.#refresh();
    const unheard = this.#permanent.filter((one) => !this.#reports.has(idOf(one)));
    return [
      ...Array.from(this.#reports.values(), ({ use, name, lagMs, percent, atMs }) => {
        const ageMs = Math.round(nowMs - atMs);
        const addedMs = ageMs > CURRENT_MS ? ageMs : 0;
        const isSilent = ageMs > SILENT_MS;
        const lag = { lagMs: lagMs === null ? null : lagMs + addedMs, percent: isSilent ? null : percent };
        return { use, name, isSilent, ...lag };
      }),
      ...unheard.map(({ use, name }) => ({ use, name, isSilent: true, lagMs: null, percent: null })),
    ];
  }

  /** @param words The use, the name, the life, the lag in milliseconds or `NO_MOMENT`, and optionally the percentage. */
  report(words: readonly Uint8Array[]): Reply {
    const { shards, bus, peers } = this.#parts;
    const report = parseReport(words);
    if (report === null) return errorReply('a report has a use, a plain name, a life and a lag');
    this.#take(report);
    for (const peer of peers.linked()) bus.send(peer, [MessageType.FollowerReport, ...words]);
    this.#remember(report);
    return transferReply(shards.options, []);
  }

  forget(word: Uint8Array, done: (reply: Reply) => void): void {
    const edit = (stored: Stored | null): Stored | null | string => {
      const permanent = stored?.permanent.filter(({ name }) => name !== fromUtf8(word)) ?? [];
      if (stored === null || permanent.length === stored.permanent.length)
        return `the cluster remembers no standby or change stream named '${printable(word)}': see INFO replication`;
      return permanent.length === 0 ? null : { ...stored, permanent };
    };
    this.#value.confirm((read) =>
      read.type === 'error' ? done(plainAnswer(read)) : this.#change(edit, done),
    );
  }

  #take(report: Report): void {
    if (report.life !== 'temporary') this.#keepLog();
    const atMs = this.#refresh();
    const id = idOf(report);
    if (this.#reports.has(id) || this.#isPermanent(id) || this.#reports.size < FOLLOWERS_MAX)
      this.#reports.set(id, { ...report, atMs });
  }

  /** Drops the reports of the followers that nobody misses. Returns the time. */
  #refresh(): number {
    const { shards } = this.#parts;
    const nowMs = shards.options.clock.monotonicMs();
    const stored = storedFollowers(shards);
    if (isRetired(shards)) this.#permanent = [];
    else if (stored !== undefined) this.#permanent = stored?.permanent ?? [];
    for (const [id, { atMs }] of this.#reports)
      if (nowMs - atMs > SILENT_MS && !this.#isPermanent(id)) this.#reports.delete(id);
    return nowMs;
  }

  #isPermanent(id: string): boolean {
    return this.#permanent.some((one) => idOf(one) === id);
  }

  /** After a failure, the next report tries again. */
  #remember({ use, name, life }: Report): void {
    const { shards } = this.#parts;
    const history = readSystemKey(shards, HISTORY_KEY);
    if (life === 'temporary' || this.#isStoring || !history || isRetired(shards)) return;
    const edit = (stored: Stored | null): Stored | string => {
      const permanent = stored?.permanent ?? [];
      const isNew = life === 'permanent' && !permanent.some((one) => idOf(one) === idOf({ use, name }));
      if (isNew && permanent.length < FOLLOWERS_MAX)
        return { history, permanent: [...permanent, { use, name }] };
      return stored === null ? { history, permanent } : 'nothing is to be stored';
    };
    if (typeof edit(storedFollowers(shards) ?? null) === 'string') return;
    this.#isStoring = true;
    this.#value.confirm(() =>
      this.#change(edit, () => {
        this.#isStoring = false;
      }),
    );
  }

  /** @param edit Returns the new value, or why there is none. */
  #change(edit: (stored: Stored | null) => Stored | null | string, done: (reply: Reply) => void): void {
    this.#value.change(
      () => {
        const edited = edit(parseStored(this.#valueText, readSystemKey(this.#parts.shards, HISTORY_KEY)));
        return typeof edited === 'string' ? edited : utf8(JSON.stringify(edited));
      },
      (result) => done(plainAnswer(result)),
    );
  }
}

/** From this node's replica. Undefined while that cannot be read. */
export function storedFollowers(shards: Pick<Shards, 'first'>): Stored | null | undefined {
  const text = readSystemKey(shards, FOLLOWERS_KEY);
  return typeof text === 'string' ? parseStored(text, readSystemKey(shards, HISTORY_KEY)) : text;
}

/** A cluster that has retired in favour of its standby misses nobody. */
function isRetired({ first }: Shards): boolean {
  return first.stateMachine.state.retirement !== undefined;
}

function parseStored(text: string, history: string | null | undefined): Stored | null {
  const stored: Stored | null = JSON.parse(text);
  return stored !== null && stored.history === history ? stored : null;
}

function idOf({ use, name }: Named): string {
  return `${use} ${name}`;
}

function parseReport(words: readonly Uint8Array[]): Report | null {
  const [useWord, name = '', lifeWord, lagWord] = words.map((word) => fromUtf8(word));
  const use = FOLLOWER_USES.find((one) => one === useWord);
  const life = FOLLOWER_LIVES.find((one) => one === lifeWord);
  if (use === undefined || life === undefined || lagWord === undefined || name !== plainName(name))
    return null;
  const lagMs = integerIn(words[3], 0, Number.MAX_SAFE_INTEGER);
  if (lagMs === null && lagWord !== NO_MOMENT) return null;
  return { use, name, life, lagMs, percent: words.length > 4 ? integerIn(words[4], 0, 100) : null };
}
