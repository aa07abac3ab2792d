/**
 * Finds out whether an empty node founds a cluster, joins one, or replaces a member that has lost its disk. It ends when the
 * directory is that of a member. Until then it asks all nodes that it knows of, round after round, and waits when in doubt.
 *
 * - **Only the first founder decides to found**, and only while an operator asks for it (`cli/found.ts`). Every founder, and every other node that it knows of, must answer that it is
 *   empty, with the same identity in two rounds or more. So there was a moment when all were empty at once.
 * - The **charter** records that decision, with the founders' identities. The other founders start when they find their own
 *   identity in it. A founder that has lost its disk has a new identity, so it never takes its old id.
 * - Any other node that finds a cluster asks a member to add it (`admission.ts`), or stops if it may not join. It records that it has seen a cluster, and
 *   never again answers that it is empty.
 * - Members dial each other's addresses. So an empty node also learns of a member that its settings do not name, if that can
 *   reach it. The first founder waits long enough for such a member to dial again.
 */
import { describeStored, isSameStored } from '../../base/address.ts';
import { EnvelopeError, type Outcome, toError } from '../../base/errors.ts';
import { rarely, sometimes } from '../../base/rare.ts';
import type { Address } from '../../io/network.ts';
import type { Random } from '../../io/random.ts';
import { resultOf, runSteps, type Steps } from '../../io/steps.ts';
import { NODES_MAX } from '../../raft/configuration.ts';
import type { NodeId } from '../../raft/message.ts';
import { type Charter, drawClusterNumber } from '../options/charter.ts';
import type { NodeOptions } from '../options/node_options.ts';
import type { Inquiry, InquiryAnswer, MemberAnswer } from '../peers/inquiry.ts';
import { DiscoveryFiles, type DiscoveryRecord } from './discovery_files.ts';
import { type Dialler, inquire } from './inquire.ts';
import { NOT_A_MEMBER, NOT_FOUNDING, WaitingPort } from './waiting_port.ts';

/** The backup that the founders start from. */
export interface FoundingBackup {
  /** Names the state to restore, so that all founders get the same one even if the backup grows. */
  resolve(done: (moment: Outcome<string>) => void): void;
  /** Fills the node's directory. @param node The founder's id. */
  restore(moment: string, node: NodeId, identity: number, done: (error: Error | null) => void): void;
}

export interface DiscoveryOptions
  extends Dialler,
    Pick<NodeOptions, 'disk' | 'directory' | 'random' | 'logger'> {
  /** The address at which peers reach this node. For a founder, it is spelled as in `founders`. */
  readonly address: string;
  readonly listen: Address;
  readonly founders: readonly string[];
  /** False without `--discover`: an empty node can only be a founder of a new cluster. */
  readonly mayJoin: boolean;
  /** `at-once` suits nodes that share one machine, and so lose their data only together with all that knows of it. */
  readonly founding: 'on-request' | 'at-once';
  /** Further nodes that may be members. */
  readonly others: readonly string[];
  readonly backup: FoundingBackup | null;
  /** Deletes a member's files from the directory. */
  readonly clear: () => void;
  /** Called with each new reason to wait. */
  readonly onWaiting: (why: string) => void;
}

type Answers = ReadonlyMap<string, InquiryAnswer>;
/** Why the node must wait, or null once it is a member. */
type Progress = Steps<string | null>;

const PAUSE_MS = { 'on-request': 200, 'at-once': 40 } as const;
/** A request to found lasts this long. The tool repeats it. */
const REQUEST_MS = 2000;
/** Nodes that were started together have found each other by then, so a shorter wait is no news. */
const USUAL_START_MS = 2000;
/** After a failed attempt to read the backup. */
const BACKUP_PAUSE_MS = 5000;
/** After this many, a founder whose cluster serves already joins it instead. */
const RESTORE_ATTEMPTS = 3;
/** Longer than a member waits before it dials again: see `peer_link.ts`. */
const QUIET_MS = 2200;
/** An unchanged reason is logged again at this interval. */
const REMINDER_MS = 60_000;

export function drawIdentity(random: Random): number {
  return 1 + random.below(2 ** 15 - 1) * 2 ** 32 + random.below(2 ** 32);
}

/** Calls `done` once the directory is that of a member, at once if it has data. An error is one of the disk or the port. */
export function discover(options: DiscoveryOptions, done: (error: Error | null) => void): void {
  const discovery = new Discovery(options);
  runSteps(
    discovery.run(),
    options.clock,
    () => discovery.failure,
    (outcome) => done(outcome.ok ? null : outcome.error),
  );
}

function lostDirectoryError(node: NodeId, member: string): EnvelopeError {
  return new EnvelopeError(
    'REFUSED',
    `the group refuses this node: node ${node} has lost its data directory, or this is not it, since ${describeStored(member)} ` +
      'already belongs to a cluster: it must be removed and added anew',
  );
}

class Discovery {
  failure: Error | null = null;
  readonly #options: DiscoveryOptions;
  readonly #files: DiscoveryFiles;
  /** It is durable before any answer depends on it. */
  #record: DiscoveryRecord;
  /** The addresses of members that have dialled this node, and that its settings do not name. */
  readonly #callers = new Set<string>();
  /** The identity with which the first founder has asked last. */
  #firstFounder = 0;
  /** The identities of the last rounds in which all nodes were empty, and when the first of those ended. */
  #allEmpty: { readonly identities: string; readonly sinceMs: number } | null = null;
  #requestedUntilMs = Number.NEGATIVE_INFINITY;
  #moment: string | null = null;
  #failedRestores = 0;
  /** The member that had this node's address. */
  #former = { replaces: 0, isDraining: false };
  #reported = { why: '', atMs: 0 };

  constructor(options: DiscoveryOptions) {
    this.#options = options;
    this.#files = new DiscoveryFiles(options.disk, options.directory);
    this.#record = { identity: 0, charter: null, seen: [], discards: null };
  }

  *run(): Steps<void> {
    const files = this.#files;
    const stored = files.readRecord();
    const discards = stored?.discards ?? null;
    // An operator may have put other data here since the record was written.
    if (discards !== null && (files.identity ?? discards) === discards) this.#options.clear();
    if (!files.hasData) {
      const identity = files.identity ?? drawIdentity(this.#options.random);
      // A stored record is written again, since it may exist only in the page cache.
      // The old data is gone for good before the record lets go of it. A copy that is put back later must stay.
      if (discards !== null) yield (done) => this.#options.disk.syncDirectory(this.#options.directory, done);
      yield* this.#save(stored === null ? { identity } : { ...stored, discards: stored.charter && discards });
      yield* this.#waitForPlace();
    }
    yield* files.removeRecord();
  }

  *#waitForPlace(): Steps<void> {
    const port = new WaitingPort({
      ...this.#options,
      answer: (inquiry) => this.#answer(inquiry),
      onHello: ({ address }) => {
        if (!this.#isNamed(address) && this.#callers.size < NODES_MAX) this.#callers.add(address);
      },
      onFound: () => this.#onFound(),
      onFailure: (error) => {
        this.failure = error;
      },
    });
    const { clock, founding } = this.#options;
    const reportsAtMs = clock.monotonicMs() + (founding === 'at-once' ? USUAL_START_MS : 0);
    try {
      for (let why = yield* this.#attempt(); why !== null; why = yield* this.#attempt()) {
        if (clock.monotonicMs() >= reportsAtMs) this.#report(why);
        yield* this.#pause(PAUSE_MS[founding]);
      }
    } finally {
      port.close();
    }
  }

  #onFound(): string {
    const { address, founders, clock } = this.#options;
    if (address !== founders[0])
      return `${NOT_FOUNDING}ask ${describeStored(founders[0])}, the first of --peers`;
    this.#requestedUntilMs = clock.monotonicMs() + REQUEST_MS;
    return NOT_A_MEMBER + (this.#reported.why || 'starting');
  }

  #answer(inquiry: Inquiry): InquiryAnswer {
    const { founders, backup } = this.#options;
    const { identity, charter } = this.#record;
    if (inquiry.type !== 'state') return { type: 'wait', why: 'it is not a member' };
    if (isSameStored(inquiry.address, founders[0])) this.#firstFounder = inquiry.identity;
    if (charter !== null)
      return { type: 'member', cluster: charter.cluster, charter, addresses: founders, state: 'founding' };
    const [member] = [...this.#record.seen, ...this.#callers];
    if (member === undefined) return { type: 'empty', identity, founders, hasBackup: backup !== null };
    return { type: 'wait', why: `it knows of a cluster with a member at ${describeStored(member)}` };
  }

  *#attempt(): Progress {
    if (this.#record.charter !== null) return yield* this.#restore(this.#record.charter);
    const firstFounder = this.#firstFounder;
    const answers = yield* this.#askAll();
    const members = [...answers].flatMap(([at, answer]) =>
      answer.type === 'member' ? { at, ...answer } : [],
    );
    if (members.length === 0) return yield* this.#considerFounding(answers);
    this.#allEmpty = null;
    const charter = members.find((one) => one.charter?.identities.includes(this.#record.identity))?.charter;
    if (charter === undefined || charter === null) return yield* this.#join(members);
    // This node has told a new first founder that it is empty. The charter may be from one that has lost its disk since.
    if (this.#firstFounder !== firstFounder) return 'the first founder has changed';
    return yield* this.#found(charter);
  }

  /** Leaves out the callers that turn out to be empty, or to belong to a cluster that has none of this one's addresses. */
  *#askAll(): Steps<Answers> {
    const { address, founders, others } = this.#options;
    const { identity, seen } = this.#record;
    const asked = [address, ...founders, ...others, ...seen, ...this.#callers]
      .filter((one, at, all) => all.findIndex((other) => isSameStored(one, other)) === at)
      .slice(1);
    const answers = new Map<string, InquiryAnswer>();
    if (asked.length === 0) return answers;
    yield (done) => {
      for (const to of asked)
        inquire(this.#options, to, { type: 'state', address, identity }, (answer) => {
          if (answers.set(to, answer).size === asked.length) done(null);
        });
    };
    for (const caller of this.#callers) {
      const answer = answers.get(caller);
      const isForeign = answer?.type === 'member' && !answer.addresses.some((one) => this.#isNamed(one));
      if (!isForeign && answer?.type !== 'empty') continue;
      this.#callers.delete(caller);
      answers.delete(caller);
    }
    return new Map([...answers].sort(([a], [b]) => asked.indexOf(a) - asked.indexOf(b)));
  }

  *#considerFounding(answers: Answers): Progress {
    const { address, founders, founding, backup, clock, random } = this.#options;
    const objection = this.#objectionToFounding(answers);
    if (objection !== null) {
      this.#allEmpty = null;
      return objection;
    }
    const isRequested = founding === 'at-once' || clock.monotonicMs() < this.#requestedUntilMs;
    if (address !== founders[0] || !isRequested) {
      this.#allEmpty = null;
      const first = describeStored(founders[0]);
      if (founding === 'at-once') return `all nodes are empty: waiting for ${first} to found the cluster`;
      return `all nodes are empty: if this cluster is meant to be new, run envelopedb member found --node ${first}`;
    }
    if (backup !== null && this.#moment === null) return yield* this.#resolveMoment(backup);
    const identityAt = (at: string): number => {
      const answer = answers.get(at);
      return answer?.type === 'empty' ? answer.identity : this.#record.identity;
    };
    const identities = [...answers.keys()].map(identityAt).join();
    if (this.#allEmpty?.identities !== identities)
      this.#allEmpty = { identities, sinceMs: clock.monotonicMs() };
    else if (clock.monotonicMs() >= this.#allEmpty.sinceMs + (founding === 'at-once' ? 0 : QUIET_MS)) {
      const cluster = drawClusterNumber(clock.wallMs(), random);
      return yield* this.#found({
        cluster,
        founders,
        identities: founders.map(identityAt),
        moment: this.#moment,
      });
    }
    return 'all nodes are empty: founding, unless a member of an earlier cluster connects';
  }

  #objectionToFounding(answers: Answers): string | null {
    const { founders, backup } = this.#options;
    if (this.#record.seen.length > 0)
      return (
        `no member of the cluster that this node has seen answers (${this.#record.seen.map(describeStored).join(', ')}): ` +
        'start them, or stop all nodes and empty their directories to found a new one'
      );
    const objections = [...answers].flatMap(([at, answer]) => {
      const who = describeStored(at);
      if (answer.type !== 'empty')
        return `${who}: ${answer.type === 'wait' ? answer.why : 'it is not empty'}`;
      if (answer.founders.join() !== founders.join())
        return `${who} has other --peers: ${answer.founders.join()}`;
      const areFounders = founders.includes(at) && founders.includes(this.#options.address);
      if (!areFounders || answer.hasBackup === (backup !== null)) return [];
      return `only one of ${who} and this node has --restore-from`;
    });
    // A member may have connected during this round.
    for (const caller of this.#callers)
      if (!answers.has(caller)) objections.push(`a member at ${describeStored(caller)} has connected`);
    if (objections.length === 0) return null;
    return `no member answers, and founding needs every node to answer that it is empty: ${objections.join('; ')}`;
  }

  *#resolveMoment(backup: FoundingBackup): Progress {
    try {
      this.#moment = yield* resultOf<string>(
        (done) => backup.resolve(done),
        () => {},
      );
      return `all nodes are empty: founding from the backup at ${this.#moment}`;
    } catch (error) {
      return yield* this.#backOff(`the backup cannot be read: ${toError(error).message}`);
    }
  }

  *#found(charter: Charter): Progress {
    const { address, founders, logger } = this.#options;
    const { identity } = this.#record;
    const node = charter.identities.indexOf(identity) + 1;
    if (charter.founders.join() !== founders.join() || founders[node - 1] !== address)
      return `this directory is founder ${node} of ${charter.founders.join()}: correct --peers and --host`;
    sometimes('a node founds a cluster by discovery');
    logger.log('info', 'discovery-founding', { node, cluster: charter.cluster, moment: charter.moment });
    if (charter.moment === null) {
      yield* this.#files.writeFounder(identity, charter);
      return null;
    }
    yield* this.#save({ charter, discards: identity });
    return yield* this.#restore(charter);
  }

  *#restore(charter: Charter): Progress {
    const { backup, clear, random } = this.#options;
    const { identity } = this.#record;
    const [node, moment] = [charter.identities.indexOf(identity) + 1, charter.moment ?? ''];
    let problem: string | null = 'this node has no --restore-from';
    if (backup !== null) {
      if (this.#failedRestores === 0) this.#report(`restoring the backup at ${moment}`);
      clear();
      yield (done) =>
        backup.restore(moment, node, identity, (error) => {
          problem = error?.message ?? null;
          done(null);
        });
    }
    if (problem === null) {
      yield* this.#files.writeMember({ identity, node, cluster: charter.cluster }, charter);
      return null;
    }
    const serving = [...(yield* this.#askAll()).values()].find(
      (one): one is MemberAnswer => one.type === 'member' && one.state === 'serving',
    );
    if (++this.#failedRestores < RESTORE_ATTEMPTS || serving === undefined)
      return yield* this.#backOff(
        `the backup at ${moment}, which the founders agreed on, cannot be restored: ${problem}`,
      );
    // The others have done without this founder, so it can get the data from them.
    rarely('a founder gives up its restore and joins');
    yield* this.#save({ identity: drawIdentity(random), charter: null, seen: serving.addresses });
    clear();
    return `the backup cannot be restored, so this node joins as a new member: ${problem}`;
  }

  *#join(all: readonly (MemberAnswer & { readonly at: string })[]): Progress {
    const { address, founders, mayJoin, random, logger } = this.#options;
    if (!mayJoin) throw lostDirectoryError(founders.indexOf(address) + 1, all[0].at);
    // Another node may have an old volume, of an earlier cluster at these addresses.
    const ofFounders = all.filter(({ at }) => founders.includes(at));
    const [{ cluster, at: first }, ...rest] = ofFounders.length > 0 ? ofFounders : all;
    const other = rest.find((one) => one.cluster !== cluster);
    if (other !== undefined)
      return `${describeStored(first)} and ${describeStored(other.at)} belong to different clusters: stop the wrong one`;
    const members = all.filter((one) => one.cluster === cluster);
    const elected = members.find(({ state }) => state !== 'founding');
    if (elected !== undefined && this.#record.seen.length === 0)
      yield* this.#save({ seen: [...new Set([elected.at, ...elected.addresses])] });
    const serving = members.filter(({ state }) => state === 'serving');
    if (serving.length === 0)
      return `${describeStored(first)} belongs to a cluster that has no leader: a majority of its voters must run, with their data`;
    const { at, charter } = serving[random.below(serving.length)];
    const { identity } = this.#record;
    const answer = yield* resultOf<InquiryAnswer>(
      (done) =>
        inquire(this.#options, at, { type: 'join', cluster, address, identity, ...this.#former }, (value) =>
          done({ ok: true, value }),
        ),
      () => {},
    );
    if (answer.type === 'occupied') {
      this.#former = { replaces: answer.node, isDraining: answer.isDraining || this.#former.isDraining };
      return `replacing node ${answer.node}, which had this address and another data directory`;
    }
    if (answer.type !== 'admitted')
      return `the cluster does not add this node yet: ${answer.type === 'wait' ? answer.why : answer.type}`;
    sometimes('a node joins a cluster by discovery');
    logger.log('info', 'discovery-joined', {
      node: answer.node,
      cluster,
      replaces: this.#former.replaces || null,
    });
    yield* this.#files.writeMember({ identity, node: answer.node, cluster }, charter);
    return null;
  }

  /** Whether the settings name this address. */
  #isNamed(address: string): boolean {
    const { address: own, founders, others } = this.#options;
    return [own, ...founders, ...others].some((one) => isSameStored(one, address));
  }

  *#save(changes: Partial<DiscoveryRecord>): Steps<void> {
    const record = { ...this.#record, ...changes };
    yield* this.#files.writeRecord(record);
    this.#record = record;
  }

  *#backOff(why: string): Progress {
    this.#report(why);
    yield* this.#pause(BACKUP_PAUSE_MS);
    return why;
  }

  *#pause(ms: number): Steps<void> {
    yield (done) => this.#options.clock.after(ms, () => done(null));
  }

  #report(why: string): void {
    const { clock, logger, onWaiting } = this.#options;
    const atMs = clock.monotonicMs();
    if (why === this.#reported.why && atMs < this.#reported.atMs + REMINDER_MS) return;
    logger.log(why === this.#reported.why ? 'warn' : 'info', 'discovery-waiting', { why });
    this.#reported = { why, atMs };
    onWaiting(why);
  }
}
