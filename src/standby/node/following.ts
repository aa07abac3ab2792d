/**
 * The loop of a standby node: it has the follower apply moments, and shows them through the front. Trouble that needs a person ends
 * nothing: the last moment stays on show, and the step is tried again.
 */

import { isLoginRefusal } from '../../backup/cluster/remote_tables.ts';
import {
  Follower,
  type FollowerEvent,
  type FollowerOptions,
  type Progress,
} from '../../backup/follower/follower.ts';
import type { Source } from '../../backup/follower/source.ts';
import type { Replay } from '../../backup/restore/replay.ts';
import { CorruptionError, EnvelopeError, toError } from '../../base/errors.ts';
import { sometimes } from '../../base/rare.ts';
import { fromUtf8, utf8 } from '../../codec/bytes.ts';
import type { Logger } from '../../io/logger.ts';
import { resultOf, runSteps, type Steps } from '../../io/steps.ts';
import { storeKey } from '../../kv/records/key_space.ts';
import { decodeStored } from '../../kv/records/stored_value.ts';
import { SYSTEM_BUCKET } from '../../kv/requests/request.ts';
import type { StandbyStatus } from '../../server/options/standby_options.ts';
import { GROUP } from '../../tools/inspect/new_store.ts';
import { packEntries, unpackEntries } from '../../wire/backup/history_transfer.ts';
import {
  CARRIED_BYTES_MAX,
  type Carried,
  type Lack,
  PROBE_KEY,
  PROMOTION_KEY,
  type Promotion,
  type StandbyState,
} from '../../wire/backup/promotion.ts';
import { INVITATION_KEY, parseInvitation } from '../../wire/backup/succession.ts';
import type { Standby } from '../views/standby.ts';
import type { Announcer } from './announcer.ts';
import { Lockout } from './lockout.ts';

/** An idle loop looks for damage this often. */
const STEP_MS = 100;
/** While it catches up, the loop shows a moment this often. */
const SHOW_MS = 200;
/** Trouble of the source is reported once it has lasted this long, which an election does not. */
const TROUBLE_AFTER_MS = 2000;
/** A standby that starts waits this long for its primary to take or refuse its login, before it serves. */
const CONTACT_MS = 2000;
const PROGRESS_LOG_MS = 5000;
const REMINDER_MS = 60_000;

export interface FollowingOptions extends FollowerOptions {
  readonly logger: Logger;
  /** Where the front saves its vector indexes. */
  readonly indexes: string;
  /** The file of `Lockout`. */
  readonly lockout: string;
  /** It is used if the source is a history. */
  readonly announcer: Announcer | null;
  readonly front: Pick<Standby, 'show' | 'release' | 'setLockedOut'>;
}

export class Following {
  /** What the moment on show holds. */
  shown: Pick<StandbyState, 'moment' | 'probe' | 'retirement'> = {
    moment: null,
    probe: null,
    retirement: null,
  };
  /** The nodes that were promoted to the cluster of that moment, if any. */
  founders: readonly string[] = [];
  /** Why the loop does not advance, if the follower does not know that. */
  problem: string | null = null;
  #options: FollowingOptions;
  readonly #lockout: Lockout;
  #follower: Follower | null = null;
  /** Whether the front shows a moment of this follower. */
  #isShowing = false;
  #shownAtMs = 0;
  #needsBase = false;
  /** Set while a base is being taken. Its error ends that. */
  #base: { stop: Error | null } | null = null;
  #logged = { trouble: null as string | null, troubleAtMs: 0, progressAtMs: 0 };

  constructor(options: FollowingOptions) {
    this.#lockout = new Lockout(options.disk, options.lockout, options.front, options.clock.monotonicMs());
    this.#options = { ...options, onEvent: this.#onEvent };
  }

  /** The primary runs, and has refused the last login. */
  get isRefused(): boolean {
    return isLoginRefusal(this.#follower?.status().trouble?.error);
  }

  /** See `StandbyState`. */
  get primary(): Pick<StandbyState, 'primary' | 'hearsPrimary' | 'isLockedOut'> {
    const { addresses = [], silentMs = Number.POSITIVE_INFINITY } = this.#options.source.contact?.() ?? {};
    const { source, announcer } = this.#options;
    if (source.contact === undefined && announcer !== null) return announcer.primary;
    return { primary: addresses, hearsPrimary: silentMs < CONTACT_MS, isLockedOut: this.#lockout.isOn };
  }

  get isTakingBase(): boolean {
    return this.#base !== null;
  }

  status(): StandbyStatus {
    const { lagMs = null, trouble = null, progress = null } = this.#follower?.status() ?? {};
    const { retirement, moment } = this.shown;
    // Reads see the moment on show, and the follower may have applied later ones.
    const isShown = moment === null || moment.positions === this.#follower?.moment?.positions;
    const shownLagMs = isShown
      ? lagMs
      : Math.max(0, Math.round(this.#options.source.wallMs() - moment.timeMs));
    const lasting = trouble !== null && trouble.forMs >= TROUBLE_AFTER_MS ? trouble.error.message : null;
    return {
      source: this.#options.source.address,
      primary: this.#options.source.contact?.().addresses ?? [],
      // The successor may have later writes.
      lagMs: retirement === null ? shownLagMs : null,
      ageMs: lagMs,
      trouble:
        this.problem ??
        lasting ??
        (retirement && `the primary has retired in favour of ${retirement.successor.join()}`),
      progress: progress && describe(progress),
      progressShare: progress && shareOf(progress),
    };
  }

  /** Takes a base, or applies at most one moment. It may be called again after an error. */
  *advance(): Steps<void> {
    const damage = damageOf(this.#follower?.replay ?? null);
    if (this.#follower !== null && damage !== null) {
      sometimes('a standby replaces a damaged copy');
      this.problem ??= damage.message;
      return yield* this.#takeBase(this.#follower);
    }
    const follower = yield* this.#open();
    if (follower.moment === null) return yield* this.#takeBase(follower);
    // An earlier process may have shown any of the stored moments.
    if (!this.#isShowing) {
      if (this.#options.source.contact !== undefined) yield* follower.awaitContact(CONTACT_MS);
      yield* this.#drain(follower);
    }
    if (this.#needsBase) return yield* this.#takeBase(follower);
    const outcome = yield* follower.next(STEP_MS);
    if (outcome === 'moment') {
      const isDue = this.#options.clock.monotonicMs() >= this.#shownAtMs + SHOW_MS;
      if (isDue || !follower.hasStoredMoments) yield* this.#show(follower);
    } else if (outcome !== 'none') {
      sometimes('a standby meets a gap');
      this.#options.logger.log('warn', 'standby-gap', { why: outcome.gap });
      this.#needsBase = true;
    }
    if (follower.isCheckpointDue) yield* follower.beginCheckpoint();
    // The follower throws lasting trouble once for each attempt, and has it in its status in between.
    if (follower.status().trouble === null) this.problem = null;
  }

  /** For while clients wait for the primary's last moment. */
  hurry(forMs: number): void {
    this.#options.source.hurry?.(forMs);
  }

  /** Shows the last moment that has been fetched, and makes it the checkpoint. */
  *settle(): Steps<void> {
    const follower = yield* this.#open();
    if (follower.moment === null) throw new EnvelopeError('REFUSED', 'this standby has no base yet');
    yield* this.#drain(follower);
    yield* follower.checkpoint();
  }

  /** Shows the checkpoint, unless something is on show. It applies nothing. */
  *showCheckpoint(): Steps<void> {
    const follower = yield* this.#open();
    if (!this.#isShowing) yield* this.#show(follower);
  }

  useSource(source: Source): void {
    this.#options = { ...this.#options, source };
    this.#follower?.useSource(source);
  }

  /** Makes a running `advance` return soon. It gives up a base for that. */
  interrupt(): void {
    this.#follower?.endWait();
    if (this.#base === null) return;
    this.#base.stop = new EnvelopeError('REFUSED', 'a promotion has interrupted the new base');
    this.#options.source.interrupt();
  }

  *readLog(lack: Lack): Steps<Carried | null> {
    const { group, from, to, offset } = lack;
    const run = yield* (yield* this.#open()).readLog(group, from);
    if (run === null) return null;
    const bytes = packEntries(unpackEntries(run.entries, from).slice(0, to + 1 - from));
    return { ...lack, totalBytes: bytes.length, bytes: bytes.subarray(offset, offset + CARRIED_BYTES_MAX) };
  }

  /** Logs what has changed. */
  report(): void {
    const { clock, logger } = this.#options;
    const { source, trouble, progress } = this.status();
    const [logged, nowMs] = [this.#logged, clock.monotonicMs()];
    if (trouble !== logged.trouble || (trouble !== null && nowMs >= logged.troubleAtMs + REMINDER_MS)) {
      if (trouble === null) logger.log('info', 'standby-resumed', { source });
      else logger.log('warn', 'standby-stalled', { source, why: trouble });
      [logged.trouble, logged.troubleAtMs] = [trouble, nowMs];
    }
    if (progress === null || nowMs < logged.progressAtMs + PROGRESS_LOG_MS) return;
    logger.log('info', 'standby-progress', { progress });
    logged.progressAtMs = nowMs;
  }

  *close(): Steps<void> {
    const follower = this.#follower;
    this.#follower = null;
    this.#isShowing = false;
    this.#options.front.release();
    if (follower !== null) yield (done) => follower.close(() => done(null));
  }

  readonly #onEvent = (event: FollowerEvent): void => {
    // Before the first base nobody is served anyway.
    if (event.type === 'trouble' && isLoginRefusal(event.error) && this.#follower?.moment)
      this.#lockout.onRefused(this.#options.clock.monotonicMs());
  };

  *#open(): Steps<Follower> {
    if (this.#follower?.isBroken === true) {
      sometimes('a standby reopens its copy');
      yield* this.close();
    }
    this.#follower ??= yield* Follower.open(this.#options);
    return this.#follower;
  }

  *#drain(follower: Follower): Steps<void> {
    while (follower.hasStoredMoments) {
      yield* follower.next(0);
      if (follower.isCheckpointDue) yield* follower.beginCheckpoint();
    }
    yield* this.#show(follower);
  }

  *#takeBase(follower: Follower): Steps<void> {
    const { clock, front } = this.#options;
    const old = follower.replay;
    const base = { stop: null as Error | null };
    const taking = follower.takeBase(
      function* (this: Following): Steps<void> {
        this.#needsBase = false;
        try {
          yield* this.#show(follower);
        } catch (error) {
          // The old copy is about to be closed.
          this.#isShowing = false;
          front.release();
          throw error;
        }
      }.bind(this),
    );
    // Once the new copy is the follower's, only a short rest remains.
    const whyStop = (): Error | null => (follower.replay === old ? base.stop : null);
    this.#base = base;
    try {
      yield* resultOf<void>(
        (done) => runSteps(taking, clock, whyStop, done),
        () => {},
      );
      this.problem = null;
    } catch (error) {
      if (toError(error) !== base.stop) throw error;
    } finally {
      this.#base = null;
    }
  }

  *#show({ replay, moment }: Follower): Steps<void> {
    if (replay === null || moment === null) return;
    const { front, indexes, clock, logger, source } = this.#options;
    const { history, timeMs, mark, positions } = moment;
    const first = replay.groups.get(GROUP);
    const read = (key: string): string | null => {
      const record = first?.store.get(storeKey(SYSTEM_BUCKET, utf8(key)));
      return record ? fromUtf8(decodeStored(record).value) : null;
    };
    if (source.contact === undefined)
      this.#options.announcer?.use(parseInvitation(read(INVITATION_KEY), history));
    const promotion: Promotion | null = JSON.parse(read(PROMOTION_KEY) ?? 'null');
    const isRetired = [...replay.groups.values()].every(({ machine }) => machine.state.retirement);
    const shown = {
      moment: { history, timeMs, mark, positions },
      probe: read(PROBE_KEY),
      retirement: (isRetired && first?.machine.state.retirement) || null,
    };
    for (const { machine, store } of replay.groups.values())
      machine.onDamage = (error) => void store.noteDamage(error);
    yield* front.show({ directory: indexes, groups: replay.groups }, moment);
    if (!this.#isShowing) logger.log('info', 'standby-serving', { source: source.address, history });
    this.shown = shown;
    this.founders = promotion?.plan.members ?? [];
    this.#isShowing = true;
    this.#shownAtMs = clock.monotonicMs();
    // Until the primary has answered, a wrong clock can make an old moment look new.
    const ageMs = Math.max(source.wallMs() - timeMs, source.contact?.().silentMs ?? 0);
    this.#lockout.onShown(this.#shownAtMs - ageMs);
  }
}

/** What an entry, a read or the scrubber has met. */
function damageOf(replay: Replay | null): Error | null {
  if (replay?.failure instanceof CorruptionError) return replay.failure;
  return [...(replay?.groups.values() ?? [])].flatMap(({ store }) => store.quarantined)[0]?.damage ?? null;
}

function shareOf({ done, of }: Progress): number {
  return of === 0 ? 1 : Math.min(1, done / of);
}

function describe(progress: Progress): string {
  const { what, of, lagMs } = progress;
  const percent = Math.floor(100 * shareOf(progress));
  return what === 'downloading'
    ? `downloading a base: ${percent}% of ${Math.ceil(of / 2 ** 20)} MiB`
    : `catching up: ${percent}%${lagMs == null ? '' : `, ${Math.round(lagMs / 1000)} s behind`}`;
}
