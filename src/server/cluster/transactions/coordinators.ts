/**
 * Chooses the node that coordinates a client's requests across shards, so that as many as possible share a round.
 *
 * A node offers its rounds while its own clients keep it busy, so a lone client's requests never travel. Among this node and those
 * that offer, the one with the lowest id coordinates, if it has replicas of all the shards. That spreads a large cluster's work.
 * Contended keys go to the lowest id in any case. Safety rests on the locks, and not on this choice.
 *
 * A write travels in a lane. If its coordinator is lost, this node repeats it at the next, and at last in a round of its own.
 */

import { sometimes } from '../../../base/rare.ts';
import { footprintOf } from '../../../kv/operations/footprint.ts';
import { isWrite } from '../../../kv/operations/operation.ts';
import { answerBytes, isUnavailable } from '../../../kv/operations/request_batch.ts';
import { ANSWER_BYTES_MAX, bytesOfFields, isEvaluated } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { hasReason } from '../../../kv/requests/result.ts';
import type { NodeId } from '../../../raft/message.ts';
import type { Done, Requester } from '../routing/router_job.ts';
import { hasUnknown, LOST } from '../routing/router_job.ts';
import { asRepeat, OwnLanes } from './own_lanes.ts';
import { RoundExchange } from './round_exchange.ts';
import type { RoundDone } from './round_member.ts';
import type { RoundParts } from './round_parts.ts';
import type { RoundRequest } from './round_request.ts';
import { declaredKeysOf } from './round_request.ts';
import { Rounds } from './rounds.ts';
import { SpanningScripts } from './spanning_scripts.ts';

/** An offer lasts this long after a pulse has found requests in flight. */
const OFFER_MS = 1000;
const FORWARDED_BYTES_MAX = 1024 * 1024;

export class Coordinators {
  readonly rounds: Rounds;
  readonly seen = new SpanningScripts();
  readonly #parts: RoundParts;
  readonly #exchange: RoundExchange;
  readonly #lanes: OwnLanes;
  #inFlight = 0;
  #offersUntilMs = Number.NEGATIVE_INFINITY;

  constructor(parts: RoundParts) {
    this.#parts = parts;
    this.rounds = new Rounds(parts);
    this.#exchange = new RoundExchange(parts, this.rounds);
    this.#lanes = new OwnLanes(parts);
  }

  /** Runs the requests in order. A read must come alone. */
  execute(pipelined: readonly RoundRequest[], requester: Requester, answer: RoundDone): void {
    const [first] = pipelined;
    const coordinator = this.#choose(first);
    // In a round, each command for a shard on another node costs a round trip. Only a script has no choice.
    const end = pipelined.findIndex(
      (request, at) =>
        at > 0 && !isEvaluated(request) && (coordinator === null || this.#choose(request) !== coordinator),
    );
    const requests = end < 0 ? pipelined : pipelined.slice(0, end);
    this.#inFlight++;
    const done: RoundDone = (results, fence) => {
      this.#inFlight--;
      answer(results, fence);
    };

    const isOther = coordinator !== null && coordinator !== this.#parts.options.id;
    if (isOther && this.#forward(coordinator, requests, requester, done)) return;

    if (coordinator === null && !isEvaluated(first))
      this.#parts.calls.start(this.rounds.executeAlone(first, requester), (result) => done([result]));
    else this.rounds.execute(requests, requester, done);
  }

  /** Whether a round would run the request on its coordinator's own replicas, and lock only the keys that it names. */
  isCheap(request: RoundRequest): boolean {
    return this.#choose(request) !== null && !this.rounds.planner.touchesOtherKeys(request);
  }

  /** A request that needs several shards has got its result. */
  onSpanned(request: RoundRequest, result: Result): void {
    if (isEvaluated(request) && !isUndecided(result)) this.seen.add(request);
  }

  pulse(nowMs: number): void {
    const { isFit, map } = this.#parts;
    if (this.#inFlight > 0) this.#offersUntilMs = nowMs + OFFER_MS;
    const offers =
      nowMs < this.#offersUntilMs && isFit() && !map.all.some(({ router }) => router.isLongLeaderless);
    this.#exchange.pulse(offers ? 'offers' : 'declines');
  }

  stop(): void {
    this.#exchange.stop();
  }

  /** The nodes that may coordinate, lowest first. There is at least one. */
  get #candidates(): NodeId[] {
    const nodes = [...this.#exchange.offers.keys()];
    if (nodes.length === 0 || this.#parts.isFit()) nodes.push(this.#parts.options.id);
    return nodes.sort((one, other) => one - other);
  }

  /** Null if no node has all the shards. */
  #choose(request: RoundRequest): NodeId | null {
    const { options, map } = this.#parts;
    const keys = declaredKeysOf(request);
    if (keys === 'all') return options.id;
    const nodes = this.#candidates;
    if (this.rounds.isContended(request)) return nodes[0];
    return (
      nodes.find((node) => keys.every(({ key }) => map.ofKey(key).report?.voters.includes(node))) ?? null
    );
  }

  /** Returns false if nothing was sent. */
  #forward(peer: NodeId, requests: readonly RoundRequest[], requester: Requester, done: RoundDone): boolean {
    const sent = requester.hasGivenUp ? null : this.#lanes.wrap(forwardedPrefix(requests));
    if (sent === null || sent.length === 0) return false;
    const own = sent.filter((request, at) => request !== requests[at]);
    const isSent = this.#exchange.send(peer, sent, requester, (results) => {
      if (results === null || hasUnknown(results)) {
        sometimes('a node repeats what a lost coordinator had');
        this.#repeatAtNext(sent.map(asRepeat), requester, (all) => {
          this.#lanes.release(own);
          done(all, this.#lanes.fenceOf(own));
        });
        return;
      }
      this.#lanes.release(own);
      if (hasReason(results[0], 'session-unproven')) this.#lanes.doubt();
      // The cause may lie with that node alone. A request that has used up its time for locks gets no more.
      if (isUnavailable(results[0]) && !hasReason(results[0], 'locks-late'))
        this.rounds.execute(requests, requester, done);
      else done(results);
    });
    if (isSent) sometimes('a request goes to another coordinator');
    else this.#lanes.release(own);
    return isSent;
  }

  /** All nodes have lost the coordinator together. In rounds of their own, their repeats would meet each other's locks. */
  #repeatAtNext(requests: readonly RoundRequest[], requester: Requester, done: Done): void {
    const [next] = this.#candidates;
    const onResults = (results: readonly Result[] | null): void => {
      const known = results === null || isUndecided(results[0]) ? [] : results;
      if (known.length === requests.length) done(known);
      else this.#repeat(requests.slice(known.length), known, requester, done);
    };
    const isHere = next === this.#parts.options.id || requester.hasGivenUp;
    if (isHere || !this.#exchange.send(next, requests, requester, onResults)) onResults(null);
  }

  /** The lost coordinator may have run any of the requests, or may still do so. So all get a result, and none goes back to the caller. */
  #repeat(rest: readonly RoundRequest[], earlier: readonly Result[], requester: Requester, done: Done): void {
    const giveUp = (): void => done([...earlier, ...rest.map(() => LOST)]);
    if (answerBytes({ type: 'list', items: earlier }) > ANSWER_BYTES_MAX) {
      giveUp();
      return;
    }
    this.rounds.execute(rest, requester, (results) => {
      if (hasReason(results[0], 'session-unproven'))
        this.#parts.calls.start(this.#lanes.withLaterProof(rest), (proven) =>
          proven === null ? giveUp() : this.#repeat(proven, earlier, requester, done),
        );
      else if (isUndecided(results[0]) && isWrite(rest[0])) giveUp();
      else if (results.length === rest.length) done([...earlier, ...results]);
      else this.#repeat(rest.slice(results.length), [...earlier, ...results], requester, done);
    });
  }
}

/** A fence needs a key to wait for, so a transaction with a scan stays here. A script that only reads would have its answer logged. */
function forwardedPrefix(requests: readonly RoundRequest[]): readonly RoundRequest[] {
  let bytes = 0;
  const end = requests.findIndex((request) => {
    bytes += bytesOfFields(request);
    return (
      bytes > FORWARDED_BYTES_MAX ||
      footprintOf(request) === 'all' ||
      (requests.length > 1 && request.type === 'script' && request.mode === 'read')
    );
  });
  return end < 0 ? requests : requests.slice(0, end);
}

/** Whether the result is a failure of the attempt, which no lane keeps. */
function isUndecided(result: Result): boolean {
  return result.type === 'error' && result.code !== 'invalid' && result.code !== 'aborted';
}
