/**
 * Sends the generator's requests to one node of a standby, in pipelines. A write must get READONLY. Any other reply must be the model's at
 * one moment that the node has shown between the request and the reply, in all shards, and at no earlier one than the reply before.
 * It may log in as a user with limited rights, and `MAXAGE` bounds the moment's true age.
 */

import { sometimes } from '../../../../../src/base/rare.ts';
import type { Network } from '../../../../../src/io/network.ts';
import type { Node } from '../../../../../src/server/node/node.ts';
import type { SimRandom } from '../../../../env/random.ts';
import { DATABASES, type Trait } from '../../../model/command.ts';
import { Draft, TIMELESS } from '../../../model/database.ts';
import type { Generator } from '../../../model/generator.ts';
import { bytesOf, describe, ErrorReply, matches, type Reply, replyOf } from '../../../model/reply.ts';
import { commandsIn, hasTrait, isWords, type Request, wireOf } from '../../../model/request.ts';
import { loginOf, Rights } from '../../../model/rights.ts';
import { parse } from '../../../model/table.ts';
import { LineClient } from '../../clients/line_client.ts';
import { Call } from '../../oracle/call.ts';
import { executeAt, mayFindSomeStrings, refusalOf } from '../../oracle/explain.ts';
import { type ShardTime, shardAt, slotOfKey } from '../../oracle/timeline.ts';
import type { Audit } from '../audited_client.ts';
import { outcomeOf } from '../outcome.ts';
import { encode } from '../wire.ts';
import type { ShownMoment, StandbyMachine } from './standby_machine.ts';

const PATIENCE_US = 1_500_000;
/** A standby takes no lower bound. */
const MAX_AGE_MS_MIN = 100;
/** The share of pipelines that the user of the last write sends. */
const USER_PERMILLE = 500;
const PIPELINE_MAX = 6;
/** The generator mostly draws writes. This share of them is sent. */
const WRITE_PERMILLE = 100;
const NOT_IN_MULTI: readonly Trait[] = ['alone', 'random', 'blocks', 'newly-nested', 'evaluated'];
/** A failed read of the disk becomes one of these, also inside a transaction or script. */
const OF_DISK = /EIO|CORRUPTION|INTERNAL/;

interface Answered {
  readonly call: Call;
  readonly reply: Reply;
  /** The first and the last of the node's moments that may explain it. */
  readonly from: number;
  readonly to: number;
}

export class StandbyReader {
  /** The replies that were checked. */
  checked = 0;
  readonly #audit: Audit;
  readonly #standby: StandbyMachine;
  readonly #name: string;
  readonly #random: SimRandom;
  readonly #network: Network;
  readonly #generator: Generator;
  /** They wait until the oracle knows their moments. */
  readonly #unjudged: Answered[] = [];
  readonly #drafts = new WeakMap<ShownMoment, () => Draft>();
  #line: LineClient | null = null;
  #askedAtUs = 0;
  /** The earliest moment that explains the last reply. */
  #floor = 0;

  constructor(audit: Audit, standby: StandbyMachine) {
    this.#audit = audit;
    this.#standby = standby;
    this.#name = `reader of ${standby.address.host}`;
    this.#random = audit.world.random.fork(this.#name);
    this.#network = audit.world.attachOutside(this.#name);
    this.#generator = audit.newGenerator(() => this.#latest());
  }

  get isWaiting(): boolean {
    return (
      this.#line?.isClosed === false && this.#audit.world.scheduler.nowUs < this.#askedAtUs + PATIENCE_US
    );
  }

  step(): void {
    if (this.isWaiting || this.#standby.isPromoted || this.#standby.node?.standby == null) return;
    const { rules } = (this.#random.chance(USER_PERMILLE) && this.#audit.oracle.lastWriter?.request) || {};
    const requests = Array.from({ length: this.#random.between(1, PIPELINE_MAX) }, () => this.#draw()).flat();
    const mayUse = requests.every(({ database }) => Rights.of(rules).mayUse(database));
    this.ask(rules && mayUse ? requests.map((request) => ({ ...request, rules })) : requests);
  }

  /** @returns the requests that have no answer yet, which are fewer as answers arrive. */
  ask(requests: readonly Request[]): ReadonlySet<Request> {
    const { world } = this.#audit;
    const [open, from] = [new Set(requests), this.#standby.shown.length - 1];
    const { node } = this.#standby;
    const serving = node?.standby?.moment ? node : undefined;
    const exchanges = requests.map((request) => ({
      call: new Call(this.#name, request, 0, world.scheduler.nowUs, null),
      commands: [['ERRORS', 'CODES'], ['SELECT', `${request.database}`], ...wireOf(request)],
    }));
    const rules = requests[0]?.rules;
    let login = rules ? loginOf(rules).slice(1) : [];
    const text = encode([...login, ...exchanges.flatMap(({ commands }) => commands)]);
    this.leave();
    const line = new LineClient(this.#network, this.#standby.address.host, bytesOf(text));
    line.onData = () => {
      // The moment may lack the user, and the requests are then the default user's.
      if (login.length > 0 && line.answers.length > 0) {
        login = [];
        if (replyOf(line.answers.splice(0, 1)[0]) instanceof ErrorReply) exchanges.length = 0;
      }
      while (line.answers.length >= (exchanges[0]?.commands.length ?? Number.NaN)) {
        const [{ call, commands }] = exchanges.splice(0, 1);
        const replies = line.answers.splice(0, commands.length).map(replyOf);
        const reply = replies.find((one) => one instanceof ErrorReply) ?? replies.at(-1) ?? null;
        if (!this.#isAnswer(call, reply, serving)) continue;
        open.delete(call.request);
        this.#checkAge(call, reply);
        this.#unjudged.push({ call, reply, from, to: this.#standby.shown.length - 1 });
      }
      if (exchanges.length === 0) line.leave();
      line.isClosed ||= exchanges.length === 0;
      this.#judgeKnown();
    };
    this.#line = line;
    this.#askedAtUs = world.scheduler.nowUs;
    return open;
  }

  leave(): void {
    this.#line?.leave();
    this.#line = null;
  }

  #draw(): Request[] {
    const [random, generator] = [this.#random, this.#generator];
    const database = random.pick([DATABASES[0], ...DATABASES]);
    const keys = Array.from({ length: random.between(1, 4) }, () => random.pick(generator.keys));
    const draw = random.below(3);
    if (draw === 0) {
      const { action, level, ...request } = generator.request('connection');
      const isSent = !('watch' in action || 'inert' in action || hasTrait(action, 'publishes'));
      if (!isSent || (hasWrite(action) && (hidesErrors(action) || !random.chance(WRITE_PERMILLE))))
        return this.#draw();
      return [
        {
          database: request.database,
          action,
          ...(typeof level === 'number' && level >= MAX_AGE_MS_MIN && { level }),
        },
      ];
    }
    const reads = generator.readsAfter(database, keys).map(({ action }) => action);
    if (draw === 1) return reads.map((action) => ({ database, action }));
    const multi = reads
      .filter(isWords)
      .filter((words) => !NOT_IN_MULTI.some((trait) => hasTrait(words, trait)));
    return multi.length === 0 ? [] : [{ database, action: { multi } }];
  }

  /** @param serving The node, if it showed a moment when the request was sent. */
  #isAnswer(call: Call, reply: Reply, serving: Node | undefined): boolean {
    const { isInjured } = this.#standby.following.machine;
    if (isInjured && OF_DISK.test(describe(reply))) return false;
    // A node serves from its first moment on, unless it has to reopen its copy.
    const isLoading = reply instanceof ErrorReply && reply.text.startsWith('LOADING ');
    if (isLoading && (isInjured || this.#standby.node !== serving)) return false;
    return outcomeOf(this.#audit, call, reply) === 'answered';
  }

  #checkAge(call: Call, reply: Reply): void {
    const { level } = call.request;
    if (typeof level !== 'number' || reply instanceof ErrorReply) return;
    const lagMs = this.#standby.leastLagMs(call.startUs);
    if (lagMs > level) this.#standby.following.fail(`answers ${call}\nwith a moment that is ${lagMs} ms old`);
  }

  #judgeKnown(): void {
    const { shown, following } = this.#standby;
    while (this.#unjudged.length > 0 && following.isOn) {
      const [answered] = this.#unjudged;
      if (!following.order.knows(shown[answered.to]?.positions ?? [])) return;
      this.#unjudged.shift();
      this.#judge(answered);
    }
  }

  #judge({ call, reply, from, to }: Answered): void {
    const { shown, following } = this.#standby;
    const { action } = call.request;
    this.checked++;
    const refusal = refusalOf(call);
    if (refusal !== null && matches(refusal, reply)) {
      sometimes("a standby applies a user's rights");
      return;
    }
    if (hasWrite(action) && describe(reply).includes('READONLY')) {
      sometimes('a standby refuses a write');
      return;
    }
    if (refusal !== null)
      following.fail(`answers ${call}\nwith ${describe(reply)}\nthough its user may not do that`);
    const { oracle } = this.#audit;
    const answers = new Set<string>();
    call.indexedStrings = oracle.indexedStringsSince(0);
    for (let at = Math.max(from, this.#floor); at <= to; at++) {
      const draft = this.#draftAt(shown[at]);
      const answer = executeAt(call, oracle.timeline, draft);
      answers.add(draft.changes.size > 0 ? 'READONLY' : describe(answer));
      if (draft.changes.size > 0 || !matches(answer, reply)) continue;
      this.#floor = at;
      sometimes("a standby's reply is compared with the oracle");
      return;
    }
    if (mayFindSomeStrings(call, oracle.timeline, 0)) return;
    following.fail(
      `answers ${call}\nwith ${describe(reply)}\nthe model answers ${[...answers].join('\nor ')}`,
    );
  }

  /** For the generator, which aims at what the node has. */
  #latest(): Draft {
    const { shown, following } = this.#standby;
    const last = shown.at(-1);
    return last && following.order.knows(last.positions) ? this.#draftAt(last) : this.#audit.oracle.latest();
  }

  #draftAt(moment: ShownMoment): Draft {
    const make = this.#drafts.get(moment) ?? this.#drafterOf(moment);
    this.#drafts.set(moment, make);
    return make();
  }

  /** Unless the node is overdue, only the log expires a key, though times to live count from the moment's time. */
  #drafterOf({ positions, times, isOverdue }: ShownMoment): () => Draft {
    const { order } = this.#standby.following;
    const [records, logTimes] = [order.recordsAt(positions), order.timesAt(positions)];
    const of = (all: readonly ShardTime[], key: string): ShardTime => shardAt(all, slotOfKey(key));
    return () =>
      new Draft(records, {
        ...TIMELESS,
        nowMs: (key) => of(times, key).nowMs,
        expiredThroughMs: (key) => of(isOverdue ? times : logTimes, key).nowMs,
        wallOffsetMs: (key) => of(logTimes, key).wallOffsetMs ?? 0,
        earlierOffsetsMs: (key) => of(logTimes, key).earlierOffsetsMs,
        shard: (key) => of(logTimes, key).first,
      });
  }
}

function hasWrite(action: Request['action']): boolean {
  return commandsIn(action).some((words) => parse(words).row.access === 'write');
}

/** Such a script catches the refusal of its write, and does not return it. */
function hidesErrors(action: Request['action']): boolean {
  if ('multi' in action) return action.multi.some(hidesErrors);
  return 'script' in action && action.through === 'pcall' && action.ending !== 'return';
}
