/** Plays the steps of a direct run, and makes the checks of its end. */
import { PEER_REVISION } from '../../../src/base/peer_revision.ts';
import { setRareProbe } from '../../../src/base/rare.ts';
import { setTinySizes } from '../../../src/base/sizes.ts';
import { parseFlags } from '../../../src/kv/changes/event_flags.ts';
import { keysIn } from '../../../src/kv/records/collections.ts';
import { sessionRange } from '../../../src/kv/records/key_space.ts';
import type { Write } from '../../../src/kv/requests/request.ts';
import { SimRandom } from '../../env/random.ts';
import type { Mark } from '../trials/trial.ts';
import { EventCheck } from './event_check.ts';
import { FeedCopy } from './feed_copy.ts';
import { Inspector } from './inspector.ts';
import { Referee } from './referee.ts';
import { SecondReplica } from './second_replica.ts';
import type { State } from './state.ts';
import type { Setup, Step } from './steps.ts';
import { START_MS, Subject } from './subject.ts';

/** Long enough that no session expires. */
const IDLE_MS = 1_000_000_000;
/** Longer than the usual expiries. */
const LAST_WAIT_MS = 2_000_000;
const EMPTY = new Uint8Array(0);
/** These steps wait for the open request. */
const ALONE: ReadonlySet<Step['is']> = new Set([
  'new leader',
  'checked read',
  'sweep',
  'scan all',
  'copy',
  'cursor',
  'upgrade',
]);

export class Player {
  readonly referee: Referee;
  readonly #subject: Subject;
  readonly #inspector: Inspector;
  readonly #feed = new FeedCopy();
  readonly #events: EventCheck | null;
  readonly #second: SecondReplica;
  readonly #start: State;
  #elapsedMs = 0;
  #aheadMs = 0;

  /** Dispose of it, since it sets the sizes and the probe of the process. */
  constructor(setup: Setup, mark: Mark) {
    setTinySizes(setup.tinySizes);
    const subject = new Subject(setup);
    setRareProbe({ sometimes: mark, maybe: (name) => subject.maybe(name) });
    this.#subject = subject;
    this.#events = setup.sendsEvents ? new EventCheck() : null;
    this.referee = new Referee(subject, this.#events);
    this.#start = this.referee.state;
    this.#inspector = new Inspector(subject, this.referee, setup);
    this.#second = new SecondReplica(setup);
    subject.onEntry = () => {
      this.referee.onEntry();
      this.#second.compareDigests(subject.host.digest, 1);
    };
    // A tick starts the state machine's clock.
    this.#append({ type: 'tick' });
    if (setup.sendsEvents) this.#append({ type: 'set-notified', flags: parseFlags('KEAn') ?? '' });
  }

  [Symbol.dispose](): void {
    setRareProbe(null);
    setTinySizes([]);
  }

  /** The first check that has failed, or null. */
  get failure(): string | null {
    return this.#subject.computer.failure;
  }

  /** How many commands' replies were compared with the model. */
  get checked(): number {
    return this.referee.checked + this.#second.checked;
  }

  play(step: Step): void {
    this.#subject.playStep(() => this.#play(step));
  }

  end(): void {
    const { log, host, computer } = this.#subject;
    this.#subject.finishOpen();
    for (const { id } of this.referee.sessions) this.#append({ type: 'session-close', session: id });
    this.#play({ is: 'upgrade' });
    this.#play({ is: 'read all' });
    this.#play({ is: 'sweep' });
    this.#play({ is: 'feed', limit: 1000 });
    // A key that the index of expiries lacks shows only once it should be swept.
    this.#play({ is: 'wait', ms: LAST_WAIT_MS });
    this.#play({ is: 'sweep' });
    computer.guarded(() => {
      if (keysIn(host.store, sessionRange).length > 0)
        throw new Error('all sessions are closed, but the store has one');
      this.#second.compareAll(log, host.store, this.#start);
    });
  }

  #play(step: Step): void {
    const [subject, inspector, { referee }] = [this.#subject, this.#inspector, this];
    const { host, computer } = subject;
    if (ALONE.has(step.is) || (step.is === 'wait' && host.isWriting)) subject.finishOpen();
    switch (step.is) {
      case 'request':
        referee.send(step.request, step);
        break;
      case 'repeat':
        referee.repeat(step.back);
        break;
      case 'wait':
      case 'new leader':
        if (step.is === 'wait') this.#elapsedMs += step.ms;
        else this.#aheadMs = step.aheadMs;
        subject.wallMs = START_MS + this.#elapsedMs + this.#aheadMs;
        break;
      case 'new session':
        this.#append({ type: 'session-open', idleMs: IDLE_MS });
        referee.sessions.push({ id: referee.state.revision, lastNumber: 0, writes: [] });
        break;
      case 'tick':
        this.#append({ type: 'tick' });
        break;
      case 'merge indexes':
        this.#append({ type: 'tick', merges: true });
        break;
      case 'prune':
        this.#append({ type: 'tick', pruneFrom: EMPTY, keepsExpired: true });
        break;
      case 'pass':
        computer.step(step.events);
        break;
      case 'flush':
        computer.guarded(() => host.store.flush(() => {}));
        break;
      case 'merge tables':
        computer.guarded(() => host.store.merge(() => {}));
        break;
      case 'evict':
        computer.guarded(() => host.evict());
        break;
      case 'kill':
      case 'power loss':
        subject.restart(step.is);
        referee.watched = [];
        computer.guarded(() => this.#second.compareDigests(subject.host.digest));
        break;
      case 'feed':
        computer.guarded(() => this.#feed.readPage(host.machine, referee.state, step.limit));
        break;
      case 'read back':
        inspector.readBack();
        break;
      case 'read all':
        inspector.readAll();
        break;
      case 'scan all':
        subject.run(inspector.scanAll(step.count));
        break;
      case 'copy':
        subject.run(inspector.copy(step.by));
        break;
      case 'import':
        computer.guarded(() => inspector.import(step.by, new SimRandom(`${step.seed}`)));
        break;
      case 'cursor':
        subject.connection.usesHeldRows = step.holdsRows;
        subject.run(referee.readPages(step.request, step.rows));
        break;
      case 'upgrade':
        if (subject.peerRevision === PEER_REVISION) break;
        subject.peerRevision = PEER_REVISION;
        // As `src/replica/group_time.ts` does.
        this.#append({
          type: 'tick',
          ...(host.machine.hasOldForms && { migrates: true }),
          indexedJson: 'documents',
        });
        break;
      case 'checked read':
        computer.guarded(() => inspector.readChecked());
        break;
      case 'sweep':
        subject.run(inspector.sweep());
        computer.guarded(() => this.#events?.checkSwept(host.machine, referee.latest()));
        break;
    }
  }

  #append(write: Write): void {
    this.#subject.run(this.#subject.host.write(write));
  }
}
