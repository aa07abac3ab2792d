/**
 * Tests the linearizable and stale reads of one replica, over a fake group that behaves as Raft allows. Entries commit
 * constantly, the replica applies them late, and read index requests are answered soon, late or never.
 *
 * Each answer must include everything that was committed when the read was requested, less its allowed staleness, and must
 * reach the requested revision. After the faults end, every read must be answered.
 */

import { PEER_REVISION } from '../../../../src/base/peer_revision.ts';
import { utf8 } from '../../../../src/codec/bytes.ts';
import { silentLogger } from '../../../../src/io/logger.ts';
import { emptyCatalogue } from '../../../../src/kv/records/collections.ts';
import type { StaleLevel } from '../../../../src/kv/requests/request.ts';
import type { Index } from '../../../../src/log/entry.ts';
import { foundingConfiguration } from '../../../../src/raft/configuration.ts';
import type { ReadBasis } from '../../../../src/raft/message.ts';
import type { ReadState } from '../../../../src/raft/output.ts';
import { GroupTime } from '../../../../src/replica/group_time.ts';
import { ReplicaReads } from '../../../../src/replica/replica_reads.ts';
import { SimClock } from '../../../env/clock.ts';
import { SimProcess } from '../../../env/process.ts';
import type { SimRandom } from '../../../env/random.ts';
import { Scheduler } from '../../../env/scheduler.ts';
import { type Mark, runTrial } from '../trial.ts';
import '../../../../src/kinds/index.ts';

const US_PER_MS = 1000;
const STORM_MS = 300;
const ANSWER_MS = 120;
const STALE_WAIT_MS = 40;
/** After the faults end, every pending read is answered or refused within this time. */
const CALM_MS = 2 * ANSWER_MS;
const EVERY_US_MAX = 3 * US_PER_MS;
const MAX_AGES_MS: readonly number[] = [1, 3, 20, 100];
const REQUEST = { type: 'get', bucket: 'b', key: utf8('k') } as const;
/** A read of a key that has often just expired. It waits for a clock entry in the log, and delays the reads after it. */
const EXPIRING = { ...REQUEST };
const TICK_MS_MAX = 5;

export function tryReads(random: SimRandom, mark?: Mark): string | null {
  return runTrial(random, mark, [], () => new ReadsTrial(random).run());
}

/** A read index request. */
interface ReadIndexRequest {
  readonly id: number;
  /** The commit index at the time of the request. */
  readonly committed: Index;
}

class ReadsTrial {
  readonly #random: SimRandom;
  readonly #scheduler = new Scheduler();
  readonly #process: SimProcess;
  readonly #clock: SimClock;
  readonly #reads: ReplicaReads;
  /** When each entry was committed, in milliseconds; entry `i` is at `i - 1`. */
  readonly #committedAtMs: number[] = [];
  /** The applied index of this replica. */
  #applied: Index = 0;
  #known: Index = 0;
  #leader: number | null = 1;
  /** The unanswered requests, oldest first. They are answered in order. */
  #questions: ReadIndexRequest[] = [];
  #vouched: Index = 0;
  #answers: ReadState[] = [];
  #isTurnPlanned = false;
  #open = 0;
  #refused = 0;
  #isCalm = false;
  /** The share of events that commit an entry. */
  readonly #commitPermille: number;
  readonly #applyPermille: number;
  readonly #vouchPermille: number;
  readonly #lossPermille: number;

  constructor(random: SimRandom) {
    this.#random = random;
    this.#commitPermille = random.pick([50, 300, 800]);
    this.#applyPermille = random.pick([30, 100, 500]);
    this.#vouchPermille = random.pick([30, 200, 800]);
    this.#lossPermille = random.pick([0, 5, 50]);
    this.#process = new SimProcess('node', this.#scheduler);
    this.#process.onPanic = (error) => {
      throw error;
    };
    this.#clock = new SimClock(this.#scheduler, this.#process, { offsetMs: random.below(1000), driftPpm: 0 });
    this.#reads = this.#makeReads();
  }

  run(): void {
    this.#stir();
    this.#scheduler.runUntil(STORM_MS * US_PER_MS);
    this.#isCalm = true;
    this.#leader = 1;
    this.#settleFor(CALM_MS);
    if (this.#open > 0) throw new Error(`${this.#open} reads are never answered`);
    this.#refused = 0;
    this.#ask();
    this.#askStale(MAX_AGES_MS[0]);
    this.#settleFor(CALM_MS);
    if (this.#open > 0 || this.#refused > 0)
      throw new Error(`in the calm ${this.#refused} reads are refused, and ${this.#open} not answered`);
  }

  #settleFor(ms: number): void {
    for (let passed = 0; passed < ms; passed++) {
      this.#scheduler.runUntil(this.#scheduler.nowUs + US_PER_MS);
      this.#known = this.#committed;
      this.#applied = this.#committed;
      while (this.#questions.length > 0) this.#vouch();
      this.#turn();
    }
  }

  get #committed(): Index {
    return this.#committedAtMs.length;
  }

  #makeReads(): ReplicaReads {
    const self = this;
    const clock = this.#clock;
    return new ReplicaReads({
      raft: {
        readIndex: (id) => {
          this.#questions.push({ id, committed: this.#committed });
        },
        get commitIndex() {
          return self.#known;
        },
        get leader() {
          return self.#leader;
        },
      },
      store: {
        get appliedIndex() {
          return self.#applied;
        },
      },
      stateMachine: {
        touchedBytes: 0,
        readInSlices: (read) =>
          read === EXPIRING && this.#random.chance(500) ? 'due' : { type: 'count', count: this.#applied },
        readLong: () => 'due',
      },
      clock,
      time: new GroupTime({
        commonRevision: () => PEER_REVISION,
        id: 1,
        clock,
        logger: silentLogger,
        stateMachine: {
          state: {
            nowMs: 0,
            wallOffsetMs: 0,
            nextDueMs: Number.POSITIVE_INFINITY,
            catalogue: emptyCatalogue(),
          },
          appliedIndex: 0,
          isWorthPruning: () => false,
          hasBacklog: false,
          hasRemains: false,
          expiredKeys: 0,
          shard: null,
          isIndexing: false,
          hasOldForms: false,
          unmergedBytes: null,
          isTickDue: () => false,
        },
        planTurn: () => {},
        raft: { term: 1, configuration: foundingConfiguration([]) },
        log: { lastIndex: 0, termAt: () => 0 },
        leads: () => false,
        wake: () => {},
        isInTheWay: () => false,
        propose: (_tick, done) => clock.after(this.#random.below(TICK_MS_MAX), () => done({ type: 'ok' })),
      }),
      answerTimeoutMs: ANSWER_MS,
      staleWaitMs: STALE_WAIT_MS,
      refusal: () => null,
      planTurn: () => this.#planTurn(),
    });
  }

  #stir(): void {
    this.#scheduler.after(1 + this.#random.below(EVERY_US_MAX), () => {
      if (this.#isCalm) return;
      this.#happen();
      this.#stir();
    });
  }

  #happen(): void {
    const random = this.#random;
    if (random.chance(this.#commitPermille)) this.#commit();
    if (random.chance(this.#applyPermille)) this.#apply();
    if (random.chance(this.#vouchPermille) && this.#questions.length > 0) this.#vouch();
    if (random.chance(this.#lossPermille)) this.#loseLeader();
    if (random.chance(500)) this.#askStale(random.pick(MAX_AGES_MS));
    if (random.chance(200)) this.#ask();
    if (random.chance(300)) this.#turn();
  }

  #commit(): void {
    for (let count = this.#random.between(1, 3); count > 0; count--)
      this.#committedAtMs.push(this.#clock.monotonicMs());
  }

  /** The replica learns of commits late. */
  #apply(): void {
    const random = this.#random;
    this.#known = random.between(this.#known, this.#committed);
    this.#applied = random.between(this.#applied, this.#known);
    this.#planTurn();
  }

  /** Answers the oldest request with a commit index from some time after it was made. */
  #vouch(): void {
    const question = this.#questions.shift();
    if (question === undefined) return;
    const least = Math.max(question.committed, this.#vouched);
    this.#vouched = this.#random.chance(700) ? least : this.#random.between(least, this.#committed);
    this.#answers.push({ id: question.id, index: this.#vouched });
    this.#planTurn();
  }

  /** A change of leader fails all pending requests. */
  #loseLeader(): void {
    this.#leader = this.#random.pick([null, 1, 2]);
    for (const { id } of this.#questions.splice(0)) this.#answers.push({ id, index: null });
    this.#planTurn();
  }

  #ask(): void {
    const basis: ReadBasis = this.#random.pick(['round', 'lease']);
    const due = this.#committed;
    this.#open++;
    const run = Array.from({ length: this.#random.between(1, 3) }, () =>
      this.#random.pick([REQUEST, EXPIRING]),
    );
    this.#reads.add(basis, run, ({ results, refusal }) => {
      const seen = results.map((result) => (result.type === 'count' ? result.count : -1));
      if (seen.some((index, at) => index < (seen[at - 1] ?? due)))
        throw new Error(
          `reads of one run see the entries ${seen.join(', ')}; ${due} was committed before they were asked for`,
        );
      this.#open--;
      if (refusal !== null) this.#refused++;
    });
  }

  #askStale(maxAgeMs: number): void {
    const random = this.#random;
    const askedAtMs = this.#clock.monotonicMs();
    const due = this.#committedBefore(askedAtMs - maxAgeMs);
    const isAhead = !this.#isCalm && random.chance(300);
    const minRevision = isAhead ? random.between(this.#applied, this.#committed) : 0;
    const readLevel: StaleLevel = { consistency: 'stale', maxAgeMs, minRevision, answer: 'with-revision' };
    this.#open++;
    this.#reads.addStale([REQUEST], readLevel, ({ results: [result], refusal }) => {
      this.#open--;
      if (refusal !== null) {
        this.#refused++;
        return;
      }
      const revision = result.type === 'list' ? result.items[0] : undefined;
      if (revision?.type !== 'count' || revision.count !== this.#applied)
        throw new Error(`a read at entry ${this.#applied} says ${JSON.stringify(revision)}`);
      if (this.#applied < due)
        throw new Error(
          `a read of ${maxAgeMs} ms at ${askedAtMs} sees entry ${this.#applied}; ${due} had been committed by then`,
        );
      if (this.#applied < minRevision)
        throw new Error(`a read sees entry ${this.#applied}, and must not see less than ${minRevision}`);
    });
  }

  /** The last entry that was committed before `ms`. */
  #committedBefore(ms: number): Index {
    let index = this.#committed;
    while (index > 0 && this.#committedAtMs[index - 1] >= ms) index--;
    return index;
  }

  #planTurn(): void {
    if (this.#isTurnPlanned) return;
    this.#isTurnPlanned = true;
    this.#scheduler.after(1, () => {
      this.#isTurnPlanned = false;
      this.#turn();
    });
  }

  /** Follows the order of `src/replica/replica.ts`. */
  #turn(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#reads.expire(nowMs);
    this.#reads.ask(nowMs);
    const answers = this.#answers;
    this.#answers = [];
    this.#reads.review(answers, nowMs);
  }
}
