/**
 * What a node knows of the standbys, change streams and undos that follow its cluster. Each reports to one node every second, which
 * tells the others. The cluster stores the names of the permanent ones, so that one is missed also after all nodes have restarted.
 */

import { type Address, formatAddress, isLoopback, isWildcard, parseAddress } from '../../../base/address.ts';
import {
  FOLLOWER_LIVES,
  FOLLOWER_USES,
  type FollowerLag,
  type FollowerName,
  plainName,
  type ShownFollower,
} from '../../../base/follower_report.ts';
import { fromUtf8, utf8 } from '../../../codec/bytes.ts';
import type { Connection } from '../../../io/network.ts';
import { decodeBytes } from '../../../kv/requests/field_codecs.ts';
import { plainAnswer } from '../../../protocol/answer.ts';
import { integerIn, printable } from '../../../protocol/arguments.ts';
import { errorReply, type Reply } from '../../../protocol/reply.ts';
import { HISTORY_KEY, NO_MOMENT } from '../../../wire/backup/history_transfer.ts';
import { ancestorsOf } from '../../../wire/backup/promotion.ts';
import { digestOfId } from '../../../wire/backup/succession.ts';
import type { Shards } from '../../cluster/shards.ts';
import { readPromotion, readSystemKey } from '../../cluster/system_keys.ts';
import { SystemValue } from '../../cluster/system_value.ts';
import { secretsOf } from '../../options/node_options.ts';
import { messageTypes } from '../../peers/node_messages.ts';
import type { Services } from '../feature.ts';
import { readInvitation } from './backup_status.ts';
import { transferReply } from './transfer_reply.ts';

const MessageType = messageTypes({ FollowerReport: 54 });
const FOLLOWERS_KEY = 'followers';
/** The cluster stores so many names, and a node holds the reports of so many more. */
const FOLLOWERS_MAX = 64;
/** A report stands for this long. After that its lag grows with the clock. */
const CURRENT_MS = 3000;
const SILENT_MS = 10_000;

type Named = Pick<FollowerName, 'use' | 'name'> & Partial<KnownStandby>;
type Report = FollowerName & FollowerLag;

/** A node of a standby that can prove its promotion. See `wire/backup/succession.ts`. */
export interface KnownStandby {
  readonly name: string;
  readonly digest: string;
  /** Where clients reach it. Null unless its user may retire the cluster. */
  readonly address: string | null;
  /** Set once it has proved its promotion. */
  readonly id?: string | undefined;
}

/** It exists once a follower that keeps its position has reported, and is null after the last one is forgotten. */
interface Stored {
  /** A restored or promoted cluster has another name, and so no followers. */
  readonly history: string;
  readonly permanent: readonly Named[];
}

export class FollowerStatus {
  onStandbyHeard: (name: string) => void = () => {};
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
    this.#remember({ use: report.use, name: report.name }, report.life);
    return transferReply(shards.options, []);
  }

  /**
   * @param words The standby's name, the digest of its id, and its address.
   * @param trusted Its connection, if clients may be sent to that address.
   */
  enrol(words: readonly Uint8Array[], trusted: Connection | null): Reply {
    const [name, digest, given] = words.map((word) => fromUtf8(word));
    const parsed = parseAddress(given);
    if (!parsed.ok) return errorReply(parsed.why);
    return this.#enrol({ name, digest, address: trusted && reachableAt(parsed.value, trusted) });
  }

  /** Returns whether it has taken the report. @param words The secret of the invitation, the name, the digest and the lag. */
  reportOfHistoryStandby([secret, name, digest, lag]: readonly Uint8Array[]): boolean {
    const { shards } = this.#parts;
    const { sha256 } = secretsOf(shards.options);
    const invitation = readInvitation(shards);
    if (lag === undefined || invitation === null || sha256(secret) !== sha256(utf8(invitation.secret)))
      return false;
    if (this.#enrol({ name: fromUtf8(name), digest: fromUtf8(digest), address: null }).type === 'error')
      return false;
    return this.report([utf8('standby'), name, utf8('permanent'), lag]).type !== 'error';
  }

  #enrol({ name, digest, address }: KnownStandby): Reply {
    if (name !== plainName(name) || !/^[\da-f]{64}$/.test(digest))
      return errorReply('a standby has a plain name and a digest');
    const secrets = secretsOf(this.#parts.shards.options);
    // Its id is no secret any more, and would prove this cluster's own promotion.
    const own = ancestorsOf(readPromotion(this.#parts.shards)).flatMap(({ ids }) => ids);
    if (own.some((id) => digestOfId(secrets, id) === digest))
      return errorReply('this node is a founder of the cluster: repeat envelopedb promote');
    const isStored = this.#remember({ use: 'standby', name, digest, address }, 'permanent');
    return transferReply(this.#parts.shards.options, { isStored });
  }

  /** Stores the proof, so that the cluster stays fenced over a restart. The caller repeats this. */
  notePromoted(standby: KnownStandby): void {
    this.#remember({ use: 'standby', ...standby }, 'resumable');
  }

  silentMsOf(follower: Named): number {
    const atMs = this.#reports.get(idOf(follower))?.atMs ?? Number.NEGATIVE_INFINITY;
    return this.#parts.shards.options.clock.monotonicMs() - atMs;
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
    if (report.use === 'standby') this.onStandbyHeard(report.name);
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

  /** Returns true if nothing is left to store. After a failure, the next report tries again. */
  #remember(named: Named, life: Report['life']): boolean {
    const { shards } = this.#parts;
    const history = readSystemKey(shards, HISTORY_KEY);
    if (life === 'temporary' || isRetired(shards)) return true;
    if (this.#isStoring || !history) return false;
    const edit = (stored: Stored | null): Stored | string => {
      const old = stored?.permanent ?? [];
      const at = old.findIndex((one) => idOf(one) === idOf(named));
      const isNew = at < 0 && life === 'permanent' && old.length < FOLLOWERS_MAX;
      const permanent = isNew ? [...old, named] : at < 0 ? old : old.with(at, { ...old[at], ...named });
      const isSame = stored !== null && JSON.stringify(permanent) === JSON.stringify(old);
      return isSame ? 'nothing is to be stored' : { history, permanent };
    };
    if (typeof edit(storedFollowers(shards) ?? null) === 'string') return true;
    this.#isStoring = true;
    this.#value.confirm(() =>
      this.#change(edit, () => {
        this.#isStoring = false;
      }),
    );
    return false;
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

/** Likewise. */
export function storedStandbys(shards: Pick<Shards, 'first'>): KnownStandby[] | undefined {
  const stored = storedFollowers(shards);
  if (stored === undefined) return undefined;
  return (stored?.permanent ?? []).flatMap(({ name, digest, address = null, id }) =>
    digest === undefined ? [] : { name, digest, address, id },
  );
}

/** A server that listens on all addresses does not know its own. Null if only its own machine reaches it. */
function reachableAt({ host, port }: Address, { remote, isForeign }: Connection): string | null {
  if (isLoopback(host) && isForeign === true) return null;
  if (!isWildcard(host)) return formatAddress({ host, port });
  const seen = parseAddress(remote);
  return seen.ok ? formatAddress({ host: seen.value.host, port }) : null;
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
