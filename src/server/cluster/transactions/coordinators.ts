/**
 * The way into a round. It chooses the node that coordinates a member, so that as many as possible share a round.
 *
 * A node offers its rounds while its own clients keep it busy, so a lone client's requests never travel. Among this node and those
 * that offer, the one with the lowest id coordinates, if it has replicas of all the shards. That spreads a large cluster's work.
 * Contended keys go to the lowest id in any case. Safety rests on the locks, and not on this choice.
 *
 * A member that writes travels in a lane. If its coordinator is lost, the lane's owner repeats it: a driver or the proxy, or else
 * this node, at the next coordinator and at last in a round of its own.
 */

import { sometimes } from '../../../base/rare.ts';
import { isWrite } from '../../../kv/operations/operation.ts';
import { isUnavailable, type RequestBatch } from '../../../kv/operations/request_batch.ts';
import { bytesOfFields, isEvaluated, type ScriptLane } from '../../../kv/requests/request.ts';
import { hasReason, type Result } from '../../../kv/requests/result.ts';
import type { NodeId } from '../../../raft/message.ts';
import { hasUnknown, LOST, type Requester } from '../routing/router_job.ts';
import { orDefect } from '../shards/shard_calls.ts';
import { OwnLanes } from './own_lanes.ts';
import { onlyReads, readWithoutLocks } from './read_without_locks.ts';
import { RoundExchange } from './round_exchange.ts';
import { type Application, asUnknown, memberLaneOf, type RoundDone } from './round_member.ts';
import type { RoundParts } from './round_parts.ts';
import { keysIn, laneOf, mayRunInShards, mayShare } from './round_request.ts';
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

  /** Runs the requests in order. Only several reads may get no result at all. */
  execute(requests: RequestBatch, requester: Requester, done: RoundDone): void {
    const { map, calls } = this.#parts;
    const application = { requests, requester };
    if (!requests.every(onlyReads) || this.rounds.isContended(requests)) this.#apply(application, done);
    else
      calls.start(orDefect(readWithoutLocks(map, requests, requester)), (results) => {
        // It is not known which of several reads has met the defect. Without results they are sent again one by one.
        if (results !== null && 'type' in results) return done(requests.length === 1 ? [results] : []);
        if (results !== null) return done(results);
        this.rounds.onConflict(requests);
        this.#apply(application, done);
      });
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

  #apply(application: Application, answer: RoundDone): void {
    const { requests, requester } = application;
    // A blocked client's pop may pass the gate that holds back all others, and must not start once that client has left.
    const isShared =
      mayShare(requests[0]) && (requester.isCalledWaiter === undefined || isEvaluated(requests[0]));
    const coordinator = isShared ? this.#choose(requests) : null;
    this.#inFlight += Number(isShared);
    const done: RoundDone = (results, fence) => {
      this.#inFlight -= Number(isShared);
      answer(results, fence);
    };
    if (coordinator === null && mayRunInShards(requests)) this.rounds.executeAside(application, done);
    else if (coordinator === null || !this.#forward(coordinator, application, done))
      this.rounds.execute(application, done);
  }

  /** The nodes that may coordinate, lowest first. There is at least one. */
  get #candidates(): NodeId[] {
    const nodes = [...this.#exchange.offers.keys()];
    if (nodes.length === 0 || this.#parts.isFit()) nodes.push(this.#parts.options.id);
    return nodes.sort((one, other) => one - other);
  }

  /** Null if no node has all the shards. */
  #choose(requests: RequestBatch): NodeId | null {
    const { options, map } = this.#parts;
    const keys = keysIn(requests);
    // Closing a lane needs a key to wait for, so a transaction with a scan stays here.
    if (keys === 'all' || bytesOfFields(requests) > FORWARDED_BYTES_MAX) return options.id;
    const nodes = this.#candidates;
    if (this.rounds.isContended(requests)) return nodes[0];
    return (
      nodes.find((node) => keys.every(({ key }) => map.ofKey(key).report?.voters.includes(node))) ?? null
    );
  }

  /** Returns false if nothing was sent. */
  #forward(peer: NodeId, application: Application, done: RoundDone): boolean {
    const { requests, requester } = application;
    if (peer === this.#parts.options.id || requester.hasGivenUp) return false;
    const writes = requests.filter(isWrite);
    const once = writes.some((write) => laneOf(write) === undefined) ? this.#lanes.take() : undefined;
    if (once === null) return false;
    const release = (): void => once && this.#lanes.release(once);
    const lane = once && memberLaneOf(requests, once);
    const isSent = this.#exchange.send(peer, { requests, requester, lane }, (results) => {
      const isLost = results === null || hasUnknown(results);
      if (isLost && once !== undefined) {
        sometimes('a node repeats what a lost coordinator had');
        return this.#repeat(application, { ...once, isRepeated: true }, this.#candidates[0], done);
      }
      release();
      if (isLost && writes.length > 0) return done(asUnknown(requests, LOST));
      if (once && hasReason(results?.[0], 'session-unproven')) this.#parts.sessions.doubt(once.session);
      // The cause may lie with that node alone. A request that has used up its time for locks gets no more.
      if (isLost || (isUnavailable(results[0]) && !hasReason(results[0], 'locks-late')))
        this.rounds.execute(application, done);
      else done(once && results[0].type === 'list' ? results[0].items : results);
    });
    if (isSent) sometimes('a request goes to another coordinator');
    else release();
    return isSent;
  }

  /**
   * The lost coordinator may have run any of the requests, or may still do so. So only the lane's list tells their outcome.
   * @param at All nodes have lost the coordinator together. In rounds of their own, their repeats would meet each other's locks.
   */
  #repeat(application: Application, once: ScriptLane, at: NodeId, done: RoundDone): void {
    const { options, calls } = this.#parts;
    const { requests, requester } = application;
    const lane = memberLaneOf(requests, once);
    const end: RoundDone = (results, fence) => {
      this.#lanes.release(once);
      done(results, fence);
    };
    const giveUp = (): void =>
      end(asUnknown(requests, LOST), (waiting, closed) =>
        calls.start(this.#lanes.close(lane, waiting), closed),
      );
    const onResults = (results: readonly Result[] | null): void => {
      if (results?.[0].type === 'list') end(results[0].items);
      else if (at !== options.id) this.#repeat(application, once, options.id, done);
      else if (!hasReason(results?.[0], 'session-unproven')) giveUp();
      else
        calls.start(this.#lanes.withLaterProof(once), (proven) =>
          proven === null ? giveUp() : this.#repeat(application, proven, at, done),
        );
    };
    const repeat = { requests, requester, lane };
    if (at === options.id) this.rounds.execute(repeat, onResults);
    else if (requester.hasGivenUp || !this.#exchange.send(at, repeat, onResults)) onResults(null);
  }
}
