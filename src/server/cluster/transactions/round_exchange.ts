/**
 * Carries members of rounds to other coordinators, and their results back.
 *
 * With each pulse, a coordinator says whether it **offers** its rounds, and which of the receiver's members it has. A member that
 * goes unmentioned for an election timeout is lost. That one rule covers a dead, frozen or restarted coordinator, and a lost message.
 * The same message names the members whose clients have given up, which are dropped unless they have run.
 */

import { addTo } from '../../../base/add_to.ts';
import { maybe } from '../../../base/rare.ts';
import { size } from '../../../base/sizes.ts';
import { witness } from '../../../base/witness.ts';
import { utf8 } from '../../../codec/bytes.ts';
import { highestPeerRevision } from '../../../kv/operations/operation.ts';
import { isUnavailable } from '../../../kv/operations/request_batch.ts';
import { decodeRequest, encodeRequest } from '../../../kv/operations/request_codec.ts';
import { mapScripts } from '../../../kv/operations/shared_sources.ts';
import { decodeList, decodeNumber, malformed } from '../../../kv/requests/field_codecs.ts';
import type { ScriptLane } from '../../../kv/requests/request.ts';
import type { Result } from '../../../kv/requests/result.ts';
import { errorResult } from '../../../kv/requests/result.ts';
import { decodeResult, encodeResult } from '../../../kv/requests/result_codec.ts';
import { DEFAULT_TIMING } from '../../../raft/core.ts';
import type { NodeId } from '../../../raft/message.ts';
import { digestOf } from '../../../script/libraries/redis.ts';
import { ScriptCache } from '../../../script/script_cache.ts';
import type { NodeMessage } from '../../peers/node_messages.ts';
import { messageTypes } from '../../peers/node_messages.ts';
import type { Done } from '../routing/router_job.ts';
import { STOPPING } from '../routing/router_job.ts';
import { type Application, memberLaneOf } from './round_member.ts';
import type { RoundParts } from './round_parts.ts';
import { keysIn, laneOf, mayShare } from './round_request.ts';
import type { Rounds } from './rounds.ts';

const MessageType = messageTypes({ RoundOffer: 35, RoundMember: 36, RoundResults: 37 });
const SOURCE_BYTES_MAX = size('forwarded-source-bytes', 4 * 1024 * 1024, 2048);
const UNKNOWN_SOURCE = errorResult('unavailable', 'the coordinator does not have the script');

/** Null if the member is lost. It may then be executed now or later. */
type ForwardDone = (results: readonly Result[] | null) => void;

interface Sent extends Application {
  readonly peer: NodeId;
  readonly done: ForwardDone;
  heardAtMs: number;
}

export class RoundExchange {
  /** When each peer last offered its rounds. */
  readonly offers = new Map<NodeId, number>();
  readonly #parts: RoundParts;
  readonly #rounds: Rounds;
  readonly #sent = new Map<number, Sent>();
  /** The requesters of each peer's members that are here, by id. */
  readonly #received = new Map<NodeId, Map<number, { hasGivenUp: boolean }>>();
  /** A source goes to a peer once, and then only its digest. */
  readonly #sentDigests = new Map<NodeId, WeakMap<Uint8Array, Uint8Array>>();
  readonly #sources = new ScriptCache(SOURCE_BYTES_MAX.value);
  #lastId = 0;

  constructor(parts: RoundParts, rounds: Rounds) {
    const { bus } = parts.peers;
    this.#parts = parts;
    this.#rounds = rounds;
    bus.on(MessageType.RoundOffer, (from, message) => this.#onOffer(from, message));
    bus.on(MessageType.RoundMember, (from, message) => this.#onMember(from, message));
    bus.on(MessageType.RoundResults, (from, message) => this.#onResults(from, message));
  }

  /** Returns false if nothing was sent. */
  send(peer: NodeId, { requests, requester, lane }: Application, done: ForwardDone): boolean {
    const { peers, options } = this.#parts;
    // An earlier version would end the link at a request that it cannot decode.
    if (highestPeerRevision(requests) > peers.peerRevisionOf(peer)) return false;
    // The first id is random, so that no answer to an earlier process of this node fits.
    this.#lastId ||= options.random.below(2 ** 20) * 2 ** 32 + options.random.below(2 ** 32);
    const [id, nowMs] = [++this.#lastId, this.#nowMs];
    const digests = this.#sentDigests.getOrInsertComputed(peer, () => new WeakMap());
    const shortened = mapScripts(requests, (script) => {
      const digest = digests.get(script.source);
      if (digest !== undefined) return { sourceAt: 0, ...script, source: digest };
      digests.set(script.source, utf8(digestOf(script.source)));
      return script;
    });
    witness?.onSent(id, requests);
    const waitedMs = Math.floor(Math.min(nowMs - requester.waitingSinceMs, 2 ** 30));
    const fields = [
      id,
      waitedMs,
      shortened.map(encodeRequest),
      lane === undefined ? null : encodeLane(lane.once),
    ];
    if (!peers.bus.send(peer, [MessageType.RoundMember, ...fields])) return false;
    this.#sent.set(id, { peer, requests, requester, done, heardAtMs: nowMs });
    return true;
  }

  pulse(stance: 'offers' | 'declines'): void {
    const { peers, options } = this.#parts;
    const unwanted = new Map<NodeId, number[]>();
    for (const [id, { peer, requester }] of this.#sent) if (requester.hasGivenUp) addTo(unwanted, peer, id);
    for (const peer of peers.linked()) {
      const ids = [...(this.#received.get(peer)?.keys() ?? [])];
      if (stance === 'offers' || ids.length > 0 || unwanted.has(peer))
        peers.bus.send(
          peer,
          [MessageType.RoundOffer, stance === 'offers', ids, unwanted.get(peer) ?? []],
          'urgent',
        );
    }
    const oldestMs = this.#nowMs - (options.timing ?? DEFAULT_TIMING).electionTimeoutMs;
    for (const [peer, atMs] of this.offers)
      if (atMs < oldestMs || !peers.isUp(peer)) this.offers.delete(peer);
    const late = [...this.#sent.values()].filter(
      ({ peer, heardAtMs }) => heardAtMs < oldestMs || !peers.isUp(peer) || maybe('lost-coordinator'),
    );
    for (const peer of new Set(late.map((sent) => sent.peer))) this.#lose(peer);
  }

  stop(): void {
    this.offers.clear();
    for (const { peer } of this.#sent.values()) this.#lose(peer);
  }

  get #nowMs(): number {
    return this.#parts.options.clock.monotonicMs();
  }

  #lose(peer: NodeId): void {
    this.offers.delete(peer);
    for (const [id, sent] of this.#sent) if (sent.peer === peer && this.#sent.delete(id)) sent.done(null);
  }

  #onOffer(from: NodeId, [, offers, ids, unwanted]: NodeMessage): void {
    for (const id of decodeList(unwanted ?? [])) {
      const requester = this.#received.get(from)?.get(decodeNumber(id));
      if (requester !== undefined) requester.hasGivenUp = true;
    }
    if (offers === true) this.offers.set(from, this.#nowMs);
    else this.offers.delete(from);
    for (const id of decodeList(ids)) {
      const sent = this.#sent.get(decodeNumber(id));
      if (sent?.peer === from) sent.heardAtMs = this.#nowMs;
    }
  }

  #onMember(from: NodeId, [, rawId, waitedMs, encoded, rawLane]: NodeMessage): void {
    const { peers, map, isFit } = this.#parts;
    const id = decodeNumber(rawId);
    const requester = { waitingSinceMs: this.#nowMs - decodeNumber(waitedMs), hasGivenUp: false };
    let hasSources = true;
    const requests = mapScripts(
      decodeList(encoded).map((one) => decodeRequest(decodeList(one))),
      ({ sourceAt, ...script }) => {
        const source =
          sourceAt === undefined ? this.#sources.keep(script.source) : this.#sources.find(script.source);
        hasSources &&= source !== null;
        script.source = source ?? script.source;
        return script;
      },
    );
    if (requests.length === 0) throw malformed('a member of a round has no requests');
    if (!requests.every(mayShare)) throw malformed('a member of a round has a request that cannot share one');
    const once = rawLane === undefined || rawLane === null ? undefined : decodeLane(rawLane);
    if (once !== undefined && (keysIn(requests) === 'all' || requests.some(laneOf)))
      throw malformed('a member of a round cannot have a lane');
    witness?.onReceived(id, requests);
    const ids = this.#received.get(from) ?? new Map();
    this.#received.set(from, ids.set(id, requester));
    const answer: Done = (results) => {
      ids.delete(id);
      peers.bus.send(from, [
        MessageType.RoundResults,
        id,
        results.map(encodeResult),
        this.#rounds.isContended(requests),
      ]);
    };
    if (!hasSources) answer([UNKNOWN_SOURCE]);
    else if (!map.isSplit || !isFit()) answer([STOPPING]);
    else this.#rounds.execute({ requests, requester, lane: once && memberLaneOf(requests, once) }, answer);
  }

  #onResults(from: NodeId, [, rawId, encoded, isContended]: NodeMessage): void {
    const [id, results] = [decodeNumber(rawId), decodeList(encoded).map(decodeResult)];
    if (results.length === 0) throw malformed('a member of a round has no results');
    const sent = this.#sent.get(id);
    if (sent?.peer !== from) return;
    this.#sent.delete(id);
    if (isContended === true) this.#rounds.onContended(sent.requests);
    if (isUnavailable(results[0])) this.#sentDigests.delete(from);
    sent.done(results);
  }
}

function encodeLane({ session, number, openIndex, lane, isRepeated }: ScriptLane): number[] {
  return [session, number, openIndex, lane, Number(isRepeated)];
}

function decodeLane(raw: unknown): ScriptLane {
  const fields = decodeList(raw);
  const [session, number, openIndex, lane, repeated] = [0, 1, 2, 3, 4].map((at) => decodeNumber(fields[at]));
  return { session, number, openIndex, lane, isRepeated: repeated === 1 };
}
