/**
 * The life of a node that has `--standby-of`. It decides from its directory whether it is a standby, follows, and takes its steps
 * of a promotion (`promote.ts`):
 *
 *     following ──hold──► held ──prepare──► prepared ──commit──► committed ──► an ordinary node
 *         ▲                 │                   │
 *         └─────resume──────┴───────────────────┘
 *
 * Each stage is durable before the tool hears of it. One task does all this, so no request meets a half applied moment.
 */

import { CHECKPOINT_FILE } from '../../backup/follower/checkpoint.ts';
import type { Source } from '../../backup/follower/source.ts';
import type { ReplayOptions } from '../../backup/restore/replay.ts';
import { Waits } from '../../backup/waits.ts';
import { isSameStored, storedAddress } from '../../base/address.ts';
import { DiskError, EnvelopeError, type Outcome, toError } from '../../base/errors.ts';
import { plainName } from '../../base/follower_report.ts';
import { sometimes } from '../../base/rare.ts';
import type { Retirement } from '../../base/retirement.ts';
import type { StandbyMember } from '../../base/standby_nodes.ts';
import { removeInSteps } from '../../directory/paths.ts';
import type { Compression } from '../../io/compression.ts';
import type { Address } from '../../io/network.ts';
import { resultOf, runSteps, type Steps } from '../../io/steps.ts';
import { DEFAULTS } from '../../lsm/store_options.ts';
import { inquire } from '../../server/discovery/inquire.ts';
import type { Node, NodeOptions } from '../../server/node/node.ts';
import { secretsOf } from '../../server/options/node_options.ts';
import type { StandbyStatus } from '../../server/options/standby_options.ts';
import {
  type Carried,
  type Lack,
  type Plan,
  type PromotionRequest,
  planText,
  type StandbyState,
} from '../../wire/backup/promotion.ts';
import { digestOfId } from '../../wire/backup/succession.ts';
import { addressesIn } from '../promotion/promotion_parts.ts';
import { openFront, standbyOf } from '../views/open_front.ts';
import { Announcer } from './announcer.ts';
import { Following } from './following.ts';
import { NodeWatch } from './node_watch.ts';
import { Preparation } from './preparation.ts';
import { type Stage, StandbyFiles, type StandbySettings } from './standby_files.ts';

const RETRY_MS = 2000;
const REPORT_MS = 1000;
const REQUESTS_MAX = 64;
/** A promotion that has asked nothing for this long has probably been interrupted. */
const HELD_AFTER_MS = 10_000;
/** The primary retires within this time after `flush`, unless something is slow anyway. */
const HURRY_MS = 10_000;
const REFUSED_BY_PRIMARY =
  'the primary runs, and refuses the login of this standby: correct --standby-password-file';
const HELD = 'a promotion holds this standby: repeat envelopedb promote, or end it with --cancel';

export interface StandbyNodeOptions {
  /** `directory` is the node's. The copy's stores get the options of `store`. */
  readonly front: Omit<NodeOptions, 'id' | 'members' | 'standby' | 'onFailure'> & {
    readonly listen: Address;
  };
  /** As `storedAddress` writes it. Null for a standalone server. */
  readonly address: string | null;
  /** All nodes of the standby. */
  readonly peers: readonly string[];
  /** With `--discover`: a node that a promotion has left out ends as an empty one, which joins the new cluster. */
  readonly mayJoin?: boolean;
  /** Under this name a standby of a history reports to its primary. Without one it does not. */
  readonly name?: string;
  /** As the operator has written it. */
  readonly sourceName: string;
  /** Called only if the node is a standby, until it succeeds. */
  readonly openSource: (done: (outcome: Outcome<Source>) => void) => void;
  readonly compressions: readonly Compression[];
  /** See `StandbySettings`. */
  readonly setAside: string;
  /** With it, the node sends its clients on like a retired one, and only keeps a copy. */
  readonly retirement?: Retirement | undefined;
  /** Deletes a member's files from the directory. */
  readonly clear: () => void;
  /** Stopping that node ends the standby. */
  readonly onFront: (front: Node) => void;
  /** The directory is an ordinary node's, and any front has stopped. The caller opens it as if it had no `--standby-of`. */
  readonly onPromoted: () => void;
  readonly onFailure: (error: Error) => void;
}

interface Asked {
  readonly request: PromotionRequest;
  readonly done: (outcome: Outcome<unknown>) => void;
}

export function runStandbyNode(options: StandbyNodeOptions): void {
  const { clock, disk, directory } = options.front;
  const files = new StandbyFiles(disk, directory);
  runSteps(live(options, files), clock, never, (outcome) => {
    if (!outcome.ok) options.onFailure(outcome.error);
    else if (outcome.value === 'promoted') {
      // The next start tries again.
      runSteps(files.removeRemains(), clock, never, () => {});
      options.onPromoted();
    }
  });
}

function* live(options: StandbyNodeOptions, files: StandbyFiles): Steps<'promoted' | 'stopped'> {
  const { clear, sourceName: source, setAside } = options;
  yield* files.syncStage();
  let stage = files.readStage() ?? (yield* becomeStandby(options, files, { source, setAside }));
  if (stage === null) return 'promoted';
  if (stage.name === 'clearing') {
    clear();
    stage = { name: 'following' };
    yield* files.writeStage(stage);
  }
  const end = stage.name === 'committed' ? stage.plan : yield* new StandbyNode(options, files, stage).run();
  if (end === 'stopped') return 'stopped';
  clear();
  if (end !== 'left out') yield* files.install(end);
  yield* files.end({ source, setAside });
  const { logger } = options.front;
  if (end === 'left out') logger.log('warn', 'standby-joins', { source });
  else logger.log('info', 'promoted', { source });
  return 'promoted';
}

/**
 * For a directory that is no standby's. Returns null if the settings are left over from before a promotion.
 * @throws EnvelopeError `USAGE` if it has data that nobody has given up.
 */
function* becomeStandby(
  options: StandbyNodeOptions,
  files: StandbyFiles,
  settings: StandbySettings,
): Steps<Stage | null> {
  const { logger } = options.front;
  const { hasNodeData, directory } = files;
  const promoted = files.readPromoted();
  const successor = files.readSuccessor();
  const isSource = (one: string): boolean =>
    addressesIn([settings.source]).some((named) => isSameStored(one, storedAddress(named)));
  // A left-over source is an earlier primary, which counts only if the cluster has switched back to it.
  const isRetired = successor !== null && (promoted?.source !== settings.source || successor.some(isSource));
  const isGivenUp = isRetired || ![promoted?.setAside, ''].includes(settings.setAside);
  if (hasNodeData ? !isGivenUp : yield* hasPromotedPeer(options)) {
    if (!hasNodeData) yield* files.writePromoted(settings);
    else if (promoted?.source !== settings.source)
      throw new EnvelopeError(
        'USAGE',
        `${directory} holds a node's data, and its cluster has not retired. To make it a standby of ${settings.source} anyway, ` +
          'add --set-aside with a new word, such as the date: its files are then kept in a subdirectory. To run it as it is, remove --standby-of',
      );
    logger.log('warn', 'standby-of-ignored', { source: settings.source });
    return null;
  }
  yield* files.removeRemains();
  if (hasNodeData) {
    sometimes('a node sets its data aside');
    logger.log('warn', 'data-set-aside', { directory: yield* files.setAside() });
  }
  return yield* files.begin(options.front);
}

/** An empty node beside members has lost its disk since their promotion, or is new to their cluster. */
function* hasPromotedPeer({ front, address, peers }: StandbyNodeOptions): Steps<boolean> {
  const others = address === null ? [] : peers.filter((peer) => !isSameStored(peer, address));
  let [left, isFound] = [others.length, false];
  if (left === 0) return false;
  yield (done) => {
    for (const to of others)
      inquire(front, to, { type: 'state', address: address ?? '', identity: 0 }, (answer) => {
        isFound ||= answer.type === 'member';
        if (--left === 0) done(null);
      });
  };
  return isFound;
}

class StandbyNode {
  readonly #options: StandbyNodeOptions;
  readonly #files: StandbyFiles;
  readonly #id: string;
  readonly #digest: string;
  readonly #waits: Waits;
  readonly #nodes: NodeWatch;
  readonly #requests: Asked[] = [];
  #stage: Stage;
  #hasSource = false;
  #following: Following | null = null;
  /** See `StandbyState`. */
  #heldAtMs: number | null = null;
  #preparation: Preparation | null = null;

  constructor(options: StandbyNodeOptions, files: StandbyFiles, stage: Stage) {
    this.#options = options;
    this.#files = files;
    this.#id = files.readId();
    this.#digest = digestOfId(secretsOf(options.front), this.#id);
    this.#stage = stage;
    this.#waits = new Waits(options.front.clock);
    this.#nodes = new NodeWatch(options.front, options.address, options.peers);
  }

  /** Returns the plan once the node is bound to it. */
  *run(): Steps<Plan | 'left out' | 'stopped'> {
    const { front: given, compressions, onFront } = this.#options;
    const { disk, clock, logger } = given;
    const source = yield* this.#openSource();
    const front = yield* this.#openFront();
    const standby = standbyOf(front);
    const { name } = this.#options;
    // The cluster that it finds next may be the one that it is about to join.
    const isSilent = (): boolean => 'plan' in this.#stage || this.#isAboutToJoin;
    const lag = (): StandbyStatus | null => (isSilent() ? null : this.#status());
    const announcer =
      name === undefined
        ? null
        : new Announcer({ options: given, name: plainName(name), digest: this.#digest, lag });
    const following = new Following({
      announcer,
      disk,
      clock,
      logger,
      compressions,
      source,
      tuning: tuningOf(given),
      directory: this.#files.copy,
      indexes: this.#files.indexes,
      lockout: this.#files.lockout,
      isSilent,
      journalLimits: standby.journalLimits,
      front: standby,
    });
    this.#following = following;
    const report = (): void => {
      following.report();
      standby.expireOverdue();
      this.#nodes.poll();
      reporter = clock.after(REPORT_MS, report);
    };
    let reporter = clock.after(REPORT_MS, report);
    let isServing = true;
    front.onStopped = () => {
      isServing = false;
      reporter.cancel();
      following.interrupt();
      this.#waits.wake();
    };
    onFront(front);
    while (!front.isStopped && this.#stage.name !== 'committed' && !this.#isLeftOut(following))
      yield* this.#step(following, front);
    const { isStopped } = front;
    if (!isStopped) yield (done) => front.stop(done, 'quick');
    // A node that is shutting down still answers its clients.
    yield* this.#waits.until(() => !isServing);
    this.#preparation?.close();
    yield* following.close();
    announcer?.use(null);
    if (isStopped) return 'stopped';
    return this.#stage.name === 'committed' ? this.#stage.plan : 'left out';
  }

  /** Its peers were promoted without it, and it has followed their cluster since. So its copy has nothing that they lack. */
  #isLeftOut(following: Following): boolean {
    const isFounder = ({ address, state }: StandbyMember): boolean =>
      state === 'member' && following.founders.includes(address);
    if (this.#stage.name !== 'following' || !this.#nodes.others.some(isFounder)) return false;
    return this.#isAboutToJoin && following.primary.hearsPrimary === true;
  }

  get #isAboutToJoin(): boolean {
    const { mayJoin = false, peers } = this.#options;
    const followed = addressesIn(mayJoin ? (this.#following?.primary.primary ?? []) : []).map(storedAddress);
    return followed.some((one) => peers.some((peer) => isSameStored(peer, one)));
  }

  /** A standby that has a copy must serve it, also if a key file or a history's folder is gone. */
  *#openSource(): Steps<Source> {
    const { front, openSource, sourceName: address } = this.#options;
    try {
      const source = yield* resultOf<Source>(openSource, () => {});
      this.#hasSource = true;
      source.enrol?.(this.#digest, this.#options.address ?? storedAddress(front.listen));
      return source;
    } catch (error) {
      if (!front.disk.exists(`${this.#files.copy}/${CHECKPOINT_FILE}`)) throw error;
      const fail = (): never => {
        throw new EnvelopeError('USAGE', toError(error).message);
      };
      return { address, wallMs: () => front.clock.wallMs(), openBase: fail, follow: fail, interrupt() {} };
    }
  }

  /** Its own store has only sessions, which need not outlive the process. */
  *#openFront(): Steps<Node> {
    const { front, retirement, onFailure } = this.#options;
    const directory = this.#files.front;
    yield* removeInSteps(front.disk, directory);
    front.disk.makeDirectory(directory);
    yield (done) => front.disk.syncDirectory(directory, done);
    const standby = {
      status: () => this.#status(),
      nodes: this.#nodes,
      answer: this.#answer,
      retirement,
      stateAs: (digest: string) => (digest === this.#digest ? this.#followingState() : null),
    };
    // A sentinel would name the standby as a master.
    const own = {
      id: 1,
      members: [front.address ?? front.listen],
      login: undefined,
      ...(!retirement && { sentinelPort: 0 }),
    };
    return yield* openFront({ ...front, ...own, directory, standby, onFailure });
  }

  *#step(following: Following, front: Node): Steps<void> {
    const asked = this.#requests.shift();
    const isWanted = (): boolean => this.#requests.length > 0 || front.isStopped;
    try {
      if (asked !== undefined) asked.done({ ok: true, value: yield* this.#serve(asked.request, following) });
      else if (this.#stage.name === 'following') yield* following.advance();
      else {
        yield* following.showCheckpoint();
        if (!(yield* this.#waits.until(isWanted, HELD_AFTER_MS))) following.problem = HELD;
      }
    } catch (thrown) {
      const error = toError(thrown);
      if (needsRestart(error)) throw error;
      if (asked !== undefined) return asked.done({ ok: false, error });
      following.problem = error.message;
      following.report();
      yield* this.#waits.until(isWanted, RETRY_MS);
      if (!this.#hasSource) following.useSource(yield* this.#openSource());
    }
  }

  #followingState(): 'current' | 'following' | null {
    if (this.#stage.name !== 'following') return null;
    return this.#following?.primary.hearsPrimary === true ? 'current' : 'following';
  }

  #status(): StandbyStatus {
    const { sourceName: source } = this.#options;
    return this.#following?.status() ?? { source, lagMs: null, trouble: null, progress: null };
  }

  #state(): StandbyState {
    const { address, peers, front } = this.#options;
    const { source, trouble } = this.#status();
    const stage = this.#stage;
    const { moment = null, probe = null, retirement = null } = this.#following?.shown ?? {};
    const committed = stage.name === 'committed' ? stage.plan : null;
    return {
      role: 'standby',
      id: this.#id,
      listen: storedAddress(front.listen),
      source,
      address,
      peers,
      moment,
      probe,
      retirement,
      committed,
      ...(this.#heldAtMs !== null && { heldAtMs: this.#heldAtMs }),
      ...this.#following?.primary,
      trouble,
    };
  }

  readonly #answer = (request: PromotionRequest, done: Asked['done']): void => {
    const following = this.#following;
    const refuse = (code: string, why: string): void =>
      done({ ok: false, error: new EnvelopeError(code, why) });
    if (request.type === 'state') done({ ok: true, value: this.#state() });
    else if (this.#stage.name === 'committed') refuse('CONNECTION', 'this node is being promoted');
    else if (following?.shown.moment == null) refuse('REFUSED', 'this standby shows no moment yet');
    // The caller's password may be one that the primary has replaced.
    else if (following.isRefused && request.type !== 'resume') refuse('REFUSED', REFUSED_BY_PRIMARY);
    else if (this.#requests.length >= REQUESTS_MAX) refuse('CONNECTION', 'too many requests wait');
    else if (following.isTakingBase && ['flush', 'resume'].includes(request.type))
      done({ ok: true, value: null });
    else {
      this.#requests.push({ request, done });
      following.interrupt();
      this.#waits.wake();
    }
  };

  *#serve(request: PromotionRequest, following: Following): Steps<unknown> {
    const stage = this.#stage;
    const isFollowing = stage.name === 'following';
    switch (request.type) {
      case 'flush':
        this.#files.assertLinkable();
        if (isFollowing) yield* following.settle();
        following.hurry(HURRY_MS);
        return null;
      case 'hold':
        following.hurry(0);
        if (isFollowing) {
          yield* following.settle();
          yield* this.#enter({ name: 'held' });
        }
        this.#heldAtMs ??= Math.floor(this.#options.front.clock.wallMs());
        return this.#state();
      case 'resume':
        this.#heldAtMs = null;
        yield* this.#enter({ name: 'following' });
        following.problem = null;
        yield* removeInSteps(this.#options.front.disk, this.#files.next);
        return null;
      case 'log':
        return yield* following.readLog(request);
      case 'prepare':
        if (isFollowing) throw new EnvelopeError('REFUSED', 'the promotion was cancelled');
        return this.#isPrepared(request.plan) ? null : yield* this.#prepare(request.plan, request.carried);
      case 'commit':
        if (!this.#isPrepared(request.plan))
          throw new EnvelopeError(
            'REFUSED',
            'the promotion was cancelled, or another one has taken its place',
          );
        yield* this.#enter({ name: 'committed', plan: request.plan });
        return null;
      default:
        throw new EnvelopeError('REFUSED', 'this node is a standby, not a primary');
    }
  }

  #isPrepared(plan: Plan): boolean {
    return this.#stage.name === 'prepared' && planText(this.#stage.plan) === planText(plan);
  }

  *#prepare(plan: Plan, carried: Carried | null): Steps<Lack | null> {
    const { front, compressions, address } = this.#options;
    const options = { ...front, secrets: secretsOf(front), compressions, address, files: this.#files };
    try {
      if (this.#preparation === null || planText(this.#preparation.plan) !== planText(plan)) {
        yield* this.#enter({ name: 'held' });
        this.#preparation = yield* Preparation.begin(options, plan);
      }
      if (carried !== null) yield* this.#preparation.add(carried);
      const { lack } = this.#preparation;
      if (lack !== null) return lack;
      yield* this.#preparation.finish();
    } catch (error) {
      this.#endPreparation();
      throw error;
    }
    yield* this.#enter({ name: 'prepared', plan });
    return null;
  }

  #endPreparation(): void {
    this.#preparation?.close();
    this.#preparation = null;
  }

  /** After a failed write either stage may be the durable one, so only a restart can go on. */
  *#enter(stage: Stage): Steps<void> {
    this.#endPreparation();
    if (stage.name === this.#stage.name && !('plan' in stage)) return;
    try {
      yield* this.#files.writeStage(stage);
    } catch (error) {
      if (JSON.stringify(this.#files.readStage()) === JSON.stringify(this.#stage)) throw error;
      throw new Error(`the standby's stage is in doubt: ${toError(error).message}`, { cause: error });
    }
    this.#stage = stage;
  }
}

/** After a failed sync of a directory, this process may be unable to sync another (`io/path_sync.ts`). */
function needsRestart(error: Error): boolean {
  if (error instanceof DiskError) return error.operation === 'syncDirectory' && error.errno === 'EIO';
  return !(error instanceof EnvelopeError) || error.code === 'ASSERTION';
}

/** The replay divides one budget for memtables among its stores, unless the operator wants smaller ones. */
export function tuningOf({ store = {} }: Pick<NodeOptions, 'store'>): ReplayOptions['tuning'] {
  const { memtableBytes = DEFAULTS.memtableBytes, reclaimAfterMs = DEFAULTS.reclaimAfterMs, ...rest } = store;
  return {
    ...rest,
    reclaimAfterMs,
    damagedTables: 'quarantine',
    ...(memtableBytes < DEFAULTS.memtableBytes && { memtableBytes }),
  };
}

function never(): null {
  return null;
}
