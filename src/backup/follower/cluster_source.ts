/** Follows a running cluster as a continuous backup does: it takes a cut, fetches the log up to there, and takes the next. */

import { formatAddress } from '../../base/address.ts';
import type { Outcome } from '../../base/errors.ts';
import type { FollowerLag, FollowerName } from '../../base/follower_report.ts';
import { runSteps, type Steps } from '../../io/steps.ts';
import type { LogPiece, Marked, MarkedEntry } from '../../wire/backup/history_transfer.ts';
import { type Cut, CutTaker, type CutTakerOptions } from '../cluster/cut_taker.ts';
import { HeldTables, retryElsewhereOnDamage } from '../cluster/held_tables.ts';
import { LagReporter } from '../cluster/lag_reporter.ts';
import { readLog } from '../cluster/log_reader.ts';
import { NodeLinks } from '../cluster/node_links.ts';
import type { RemoteTables } from '../cluster/remote_tables.ts';
import { TableFetcher } from '../cluster/table_fetcher.ts';
import { checkTableFile } from '../history/table_check.ts';
import { begin, Waits } from '../waits.ts';
import { diverged, type MomentLog } from './moment_log.ts';
import { type Base, type Contact, type Gap, type Intake, otherHistory, type Source } from './source.ts';

const INTERVAL_MS = 200;
const HURRIED_INTERVAL_MS = 25;
/**
 * A cut through shards may put off their commits only after so many intervals without a cut, which is as often as a backup's. Doing
 * so in each interval doubled the writes' 99th percentile.
 */
const INTERVALS_BEFORE_DELAY = 5;
/** A cut that writes have overtaken is tried again after this share of the interval. */
const RETRY_SHARE = 0.25;
/** So many groups are read at a time, each on a connection of its own. */
const READS_MAX = 16;
const LOG_REPLY_MS = 10_000;
/** The nodes keep little log, so a follower that cannot apply it keeps much. */
const UNAPPLIED_BYTES_MAX = 4 * 1024 ** 3;
const SWITCH: Gap = { gap: 'a standby was promoted', isSwitch: true };

export interface ClusterSourceOptions extends Omit<CutTakerOptions, 'followsSuccessor'> {
  /** Limits the fetching of tables. */
  readonly bytesPerSecond: number;
  /** The time between two cuts. */
  readonly intervalMs?: number;
  /** Without it, the nodes do not show the follower, and keep their log for it only for minutes. */
  readonly reportAs?: FollowerName;
}

export class ClusterSource implements Source {
  readonly address: string;
  readonly #options: ClusterSourceOptions;
  readonly #waits: Waits;
  readonly #cuts: CutTaker;
  readonly #logLinks: readonly NodeLinks[];
  readonly #baseLinks: NodeLinks;
  readonly #reporter: LagReporter | undefined;
  /** How often in a row reading the log has been tried. */
  #attempts = 0;
  #interruptions = 0;
  #hurriesUntilMs = Number.NEGATIVE_INFINITY;

  constructor(options: ClusterSourceOptions) {
    this.address = [options.from, ...(options.others ?? [])].map(formatAddress).join();
    this.#options = options;
    this.#waits = new Waits(options.clock);
    this.#cuts = new CutTaker({ ...options, followsSuccessor: true }, this.#waits);
    this.#logLinks = Array.from({ length: READS_MAX }, () => new NodeLinks(options, LOG_REPLY_MS));
    this.#baseLinks = new NodeLinks(options);
    this.#reporter = options.reportAs && new LagReporter(options, options.reportAs);
  }

  wallMs(): number {
    return this.#cuts.wallMs();
  }

  *openBase(wanted: string | null): Steps<Base> {
    const links = this.#baseLinks;
    this.#cuts.takesStranger = wanted === null;
    const { history, groups } = yield* this.#namingStranger(this.#cuts.findGroups());
    const { ancestors, members, standbys } = this.#cuts;
    const isSwitch = ancestors.some((one) => one.history === wanted);
    if (wanted !== null && history !== wanted && !isSwitch) throw otherHistory(this.address, wanted, history);
    const tables = new HeldTables({ ...this.#options, cuts: this.#cuts, links, waits: this.#waits });
    const origin = isSwitch ? yield* tables.holdOrigin(history) : null;
    const held = origin ?? (yield* tables.hold(history, groups, ({ leads }) => Number(leads)));
    const options = { ...this.#options, base: null };
    return {
      history,
      groups: held,
      completeAtMs: 0,
      ...(origin && {
        origin: {
          timeMs: ancestors[0].timeMs,
          ...(ancestors[0].history === wanted && { isOrigin: true }),
          mark: origin[0].mark ?? 0,
          members,
          standbys,
        },
      }),
      *download({ disk, compressions }, directory, onProgress) {
        // All nodes of a standby may fetch the same table, and would all have its damage.
        const check = (path: string, number: number, link: RemoteTables) =>
          retryElsewhereOnDamage(link, checkTableFile(disk, path, number, compressions));
        try {
          disk.makeDirectory(directory);
          yield* new TableFetcher({ ...options, disk, directory, onProgress, check }, tables).fetch(held);
          return directory;
        } finally {
          links.close();
        }
      },
    };
  }

  *follow(intake: Intake): Steps<Gap> {
    const { clock, intervalMs = INTERVAL_MS } = this.#options;
    const { log } = intake;
    const isKnown = (history: string, entries: readonly MarkedEntry[]): boolean =>
      history === log.history &&
      log.last.index > 0 &&
      entries.length === log.last.positions.length &&
      entries.every(({ group, index, term }, at) => {
        const last = log.last.positions[at];
        return last.group === group && last.index === index && last.term === term;
      });
    this.#cuts.hasLastCut = false;
    for (let mayDelayAtMs = 0; ;) {
      yield* intake.awaitApplied(UNAPPLIED_BYTES_MAX);
      const [beganAtMs, timeMs] = [clock.monotonicMs(), Math.floor(this.wallMs())];
      if (log.last.index > 0) this.#cuts.takesStranger = false;
      const cut = yield* this.#namingStranger(
        this.#cuts.take(isKnown, beganAtMs >= mayDelayAtMs ? 'may wait' : 'never wait'),
      );
      if (cut === 'overtaken') {
        intake.onBehind();
        yield* this.#waits.pause(RETRY_SHARE * intervalMs);
        continue;
      }
      mayDelayAtMs = beganAtMs + INTERVALS_BEFORE_DELAY * intervalMs;
      // A retired cluster shows the past, since its successor has later writes.
      const { parting } = this.#cuts;
      if (cut === 'unchanged') {
        if (parting === null) intake.onDrained(timeMs);
      } else {
        const pastMs = parting && Math.max(parting.timeMs, log.last.timeMs ?? 0);
        intake.onBehind(cut.entries);
        // The cut has every write from before its beginning, so the lag counts from there.
        const begunMs = Math.floor(cut.timeMs - (clock.monotonicMs() - cut.beganAtMs));
        const gap = yield* this.#fetch({ ...cut, timeMs: pastMs ?? begunMs }, intake);
        if (gap !== null) return this.#cuts.parting === null ? gap : SWITCH;
        intake.onFetched();
      }
      const pauseMs = beganAtMs < this.#hurriesUntilMs ? HURRIED_INTERVAL_MS : intervalMs;
      yield* this.#waits.pause(beganAtMs + pauseMs - clock.monotonicMs());
    }
  }

  recall(history: string, members: Marked['members'], standbys: readonly string[]): void {
    this.#cuts.recall(history, members, standbys);
  }

  enrol(digest: string, address: string): void {
    if (this.#reporter !== undefined) this.#reporter.enrolment = [digest, address];
  }

  hurry(forMs: number): void {
    this.#hurriesUntilMs = this.#options.clock.monotonicMs() + forMs;
  }

  contact(): Contact {
    const { addresses, heardAtMs, ancestors } = this.#cuts;
    return {
      ancestors,
      addresses: addresses.map(formatAddress),
      silentMs: this.#options.clock.monotonicMs() - heardAtMs,
    };
  }

  report(lag: FollowerLag): void {
    this.#reporter?.report(lag, this.#cuts.addresses);
  }

  interrupt(): void {
    this.#interruptions++;
    for (const links of [this.#cuts, ...this.#logLinks, this.#baseLinks]) links.close();
    this.#reporter?.close();
    this.#waits.wake();
  }

  /** The copy's cluster or its successor may still answer later. */
  *#namingStranger<Value>(steps: Steps<Value>): Steps<Value> {
    try {
      return yield* steps;
    } catch (error) {
      const { history, stranger, takesStranger } = this.#cuts;
      throw takesStranger || stranger === null ? error : otherHistory(this.address, `${history}`, stranger);
    }
  }

  *#fetch({ history, timeMs, mark, entries, members, standbys }: Cut, intake: Intake): Steps<Gap | null> {
    const { address } = this;
    const { log } = intake;
    if (history !== log.history) return this.#gapTo(log.history);
    const ends = new Map(entries.map(({ group, index }) => [group, index]));
    // A cut has every committed entry, unless the nodes have gone back to earlier copies of their directories.
    if ([...log.positions.values()].some(({ group, index }) => index > (ends.get(group) ?? 0)))
      throw diverged(address);
    for (;;) {
      const due = entries.filter(({ group, index }) => (log.positions.get(group)?.index ?? 0) < index);
      if (due.length === 0) break;
      // A new shard's entries must follow its parent's split, so it waits for the groups before it.
      const known = due.filter(({ group }) => log.positions.has(group));
      const gap = yield* this.#readPieces(known.length > 0 ? known.slice(0, READS_MAX) : [due[0]], log);
      if (gap !== null) return gap;
      // Any index of a single group is a moment, so a long log is applied while the rest is fetched. Its time is not known.
      const { timeMs: lastMs } = log.last;
      const [reached] = log.positions.values();
      if (entries.length === 1 && lastMs !== undefined && reached.index < entries[0].index) {
        yield* log.addMoment(
          { history, timeMs: lastMs, mark, positions: [reached], members, standbys },
          address,
        );
        yield* intake.awaitApplied(UNAPPLIED_BYTES_MAX);
      }
    }
    const positions = entries.map(({ group, index, term }) => ({ group, index, term, checksum: null }));
    yield* log.addMoment({ history, timeMs, mark, positions, members, standbys }, address);
    return null;
  }

  /** The cluster has another history than the copy. @throws EnvelopeError `OTHER_HISTORY` unless it is the copy's successor */
  #gapTo(own: string): Gap {
    const { history, ancestors } = this.#cuts;
    if (ancestors.some((one) => one.history === own)) return SWITCH;
    throw otherHistory(this.address, own, `${history}`);
  }

  /** Adds a piece of each group. It reads them side by side, since the cluster may be far away. */
  *#readPieces(ends: readonly MarkedEntry[], log: MomentLog): Steps<Gap | null> {
    const { address } = this;
    const { history } = log;
    const cuts = this.#cuts;
    const attempt = ++this.#attempts;
    const interruptions = this.#interruptions;
    // An interruption closes the connections, and a read would then dial the next replica.
    const linksAt = (at: number): Pick<NodeLinks, 'to'> => ({
      to: (replica) => {
        if (interruptions !== this.#interruptions) throw new Error('the read is interrupted');
        return this.#logLinks[at].to(replica);
      },
    });
    const readings = ends.map(({ group, index: to }, at) => {
      const after = log.positions.get(group);
      const range = { history, group, from: after === undefined ? 0 : after.index + 1, to };
      const steps = readLog({ cuts, links: linksAt(at) }, range, attempt);
      return begin<Outcome<LogPiece | string>>((done) =>
        runSteps(steps, this.#options.clock, () => null, done),
      );
    });
    const outcomes: Outcome<LogPiece | string>[] = [];
    for (const reading of readings) outcomes.push(yield* reading);
    if (cuts.history !== history) return this.#gapTo(history);
    for (const outcome of outcomes) {
      if (!outcome.ok) throw outcome.error;
      const piece = outcome.value;
      if (typeof piece === 'string') return { gap: piece };
      const after = log.positions.get(piece.group);
      const { termBefore: term, checksumBefore: checksum } = piece;
      if (after !== undefined && !log.endsWith({ ...after, term, checksum })) throw diverged(address);
      yield* log.addRun(piece, address);
    }
    this.#attempts = 0;
    return null;
  }
}
