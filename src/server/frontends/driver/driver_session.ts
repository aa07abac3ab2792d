/**
 * One connection of the driver protocol (`docs/protocol.md`). It reads frames, starts a call or a stream for each, and writes
 * the responses of a turn together, in the order in which they became ready.
 *
 * Memory is bounded by the calls in flight, by a limit on unread responses, and across clients by `client_memory.ts`.
 */

import { containDefect } from '../../../base/defects.ts';
import { toError } from '../../../base/errors.ts';
import { PendingMap } from '../../../base/pending_map.ts';
import { movedMessage, retiredMessage } from '../../../base/retirement.ts';
import { size } from '../../../base/sizes.ts';
import { joinInSlab } from '../../../codec/slab.ts';
import type { Connection } from '../../../io/network.ts';
import { DEFAULT_BUCKET } from '../../../kv/requests/request.ts';
import {
  ErrorCode,
  type Hello,
  type Relay as RelayMessage,
  type Request,
} from '../../../wire/envelopedb_pb.ts';
import { FIELDS_MAX, idIfTooManyFields } from '../../../wire/field_count.ts';
import { Feature, FrameReader, PREAMBLE, PROTOCOL_VERSION } from '../../../wire/frame_reader.ts';
import { decodeRequest, encodeResponse } from '../../../wire/messages.ts';
import type { ClientState } from '../../clients/client_state.ts';
import { MEMORY_FULL } from '../../connection/client_memory.ts';
import { ClientSession, UNREAD_BYTES_MAX, WAITING_BYTES_MAX } from '../../connection/client_session.ts';
import { ALLOWANCE_BYTES } from '../../connection/read_admission.ts';
import { type Body, defectBody, errorBody, type Problem, refusal } from '../calls/errors.ts';
import { Executor } from '../calls/executor.ts';
import type { CallDone, FramedCall } from '../calls/framed_call.ts';
import { LongResponses } from '../calls/long_responses.ts';
import { Conversation } from '../conversation/conversation.ts';
import type { FrontendParts } from '../conversation/frontend_parts.ts';
import { Relay } from '../relay/relay.ts';
import { Relays } from '../relay/relays.ts';
import { CallQueues } from './call_queues.ts';
import { DriverCall, type DriverCallHost, type DriverInput } from './driver_call.ts';
import type { DriverHub, HubMember } from './driver_hub.ts';
import { greet } from './greeting.ts';
import { LockWaiters } from './lock_waiters.ts';
import type { Meaning } from './meaning.ts';
import { sessionMeaning } from './session_handles.ts';
import { readerOf, Stream, type StreamHost } from './streams.ts';
import { SubscriptionStreams } from './subscription_streams.ts';

const MIB = 1024 * 1024;
const HELLO_BYTES_MAX = 16 * 1024;
/** The session reads no more requests while this many calls, or bytes of them, are in flight. */
const CALLS_MAX = size('driver-calls', 16_384, 4);
const CALL_BYTES_MAX = 32 * MIB;
const STREAMS_MAX = 16_384;
/** The memory of a call or stream beside its frame. */
const CALL_OVERHEAD_BYTES = 800;
/** Long replies go on only below this, so that other responses do not wait behind them. */
const PIECES_BYTES_MAX = MIB;
/** The most requests that one turn of the event loop reads. */
const TURN_REQUESTS = size('driver-turn-requests', 1024, 2);
/** A client whose pings cannot be read hears from the node at each tick, unless it has within this time. A proxy leaves after 500 ms. */
const PONG_MS = 100;
const PONG: Body = { case: 'pong', value: {} };
const NO_MEMORY: Problem = { code: ErrorCode.OVERLOADED, message: MEMORY_FULL };

/** All that a client gets whose connection is not accepted. */
export function refusalBytes(problem: Problem): Uint8Array {
  return joinInSlab([PREAMBLE, encodeResponse({ body: errorBody(refusal(problem)) })]);
}

export class DriverSession extends ClientSession implements HubMember, StreamHost, DriverCallHost {
  readonly client: ClientState<DriverInput>;
  readonly translator: StreamHost['translator'];
  readonly progress: StreamHost['progress'];
  readonly locks: LockWaiters;
  readonly conversation: Conversation;
  readonly executor: Executor;
  readonly queues: CallQueues;
  readonly longResponses = new LongResponses(() => this.wake());
  readonly #parts: FrontendParts;
  readonly #hub: DriverHub;
  readonly #frames = new FrameReader();
  readonly #requestBytesMax: number;
  readonly #calls = new PendingMap<FramedCall>();
  #callBytes = 0;
  /** The frames of the calls that are longer than the allowance. */
  #longCallBytes = 0;
  /** What the relays among them hold beside their frames. */
  #relayBytes = 0;
  readonly #streams = new Map<number, Stream>();
  #streamBytes = 0;
  /** The reads that streams have asked for. They start in the next turn. */
  readonly #streamReads: DriverCall[] = [];
  /** The frames that the next flush writes. */
  #output: Uint8Array[] = [PREAMBLE];
  #outputBytes = 0;
  #wroteAtMs = 0;
  #greeting: 'awaited' | 'checking' | 'done' = 'awaited';
  /** The requests read since the last `afterSteps`. */
  #turnRequests = 0;
  #isTurnPlanned = false;
  #wantsMaps = false;
  /** Null unless the client is a proxy. */
  #relays: Relays | null = null;
  /** Null until the client subscribes. */
  #subscriptions: SubscriptionStreams | null = null;

  constructor(connection: Connection, parts: FrontendParts, hub: DriverHub) {
    const { clock, limits, shards, clients, onFailure } = parts;
    super(connection, {
      clock,
      memory: clients.memory,
      counts: clients.counts,
      turnBytes: { value: CALL_BYTES_MAX },
      waitingBytes: { value: WAITING_BYTES_MAX },
      clientReads: 'always',
      onFailure,
    });
    const frames = this.#frames;
    this.#parts = parts;
    this.#hub = hub;
    this.translator = hub.translator;
    this.progress = hub.progress;
    this.locks = new LockWaiters(shards, hub.translator);
    this.#requestBytesMax = limits.valueBytes + limits.keyBytes + MIB;
    const input = {
      bucket: DEFAULT_BUCKET,
      used: [],
      dialect: 'resp' as const,
      get unreadBytes() {
        return frames.unreadBytes;
      },
    };
    this.client = clients.add<DriverInput>(connection, input, this);
    this.client.protocol = 3;
    this.client.review(parts.users);
    this.conversation = new Conversation(this.client, parts);
    this.executor = new Executor(this.client, parts);
    this.queues = new CallQueues(shards, this);
  }

  get isStranger(): boolean {
    return this.client.rights === null;
  }

  get hasRoom(): boolean {
    return this.#outputBytes + this.connection.bufferedBytes < UNREAD_BYTES_MAX || !this.isOpen;
  }

  protected get ownBytes(): number {
    const output = this.#outputBytes + this.longResponses.heldBytes + (this.#relays?.longReplyBytes ?? 0);
    const streams = this.#streamBytes + (this.#subscriptions?.heldBytes ?? 0);
    return this.#callBytes + this.#relayBytes + streams + this.#frames.unreadBytes + output;
  }

  get inputBytes(): number {
    // Frames that it will not read yet must not take a permit.
    const frameBytes = this.isTaking && this.#greeting === 'done' ? this.#frames.unreadBytes : 0;
    return frameBytes + this.#longCallBytes + this.#relayBytes;
  }

  get isBusy(): boolean {
    return this.#longCallBytes > 0;
  }

  protected override get isFull(): boolean {
    if (!this.isTaking || this.#greeting === 'checking') return true;
    const bytesMax = this.#parts.clients.memory.isFull ? ALLOWANCE_BYTES : CALL_BYTES_MAX;
    return this.#calls.size >= CALLS_MAX.value || this.#callBytes >= bytesMax || !this.hasRoom;
  }

  protected isSilentSince(ms: number): boolean {
    return (this.#calls.size === 0 || !this.hasRoom) && this.client.heardAtMs < ms;
  }

  /** Called at shutdown, after the routers have stopped. The driver repeats elsewhere what is left unanswered. */
  leave(): void {
    this.close();
  }

  protected receive(bytes: Uint8Array): void {
    this.#frames.push(bytes);
  }

  onDrain(): void {
    this.client.heardAtMs = this.nowMs();
    this.wake();
  }

  onTick(nowMs: number, mapFrame: ((client: ClientState) => Uint8Array) | null): void {
    const moved = this.#moved();
    if (moved !== null) {
      if (this.isOpen) this.#refuse(0, moved);
      return;
    }
    if (mapFrame !== null && this.#wantsMaps && this.hasRoom) this.#queue(mapFrame(this.client));
    const isDeaf = this.#frames.unreadBytes > 0 || !this.isTaking;
    if (isDeaf && nowMs >= this.#wroteAtMs + PONG_MS && this.connection.bufferedBytes === 0)
      this.send(0, PONG);
  }

  nowMs(): number {
    return this.#parts.clock.monotonicMs();
  }

  /** Plans a turn. Results arrive inside the router or the replica, which the next requests must not re-enter. */
  override wake(): void {
    if (this.#isTurnPlanned) return;
    this.#isTurnPlanned = true;
    this.#parts.clock.later(this.#onTurn);
  }

  ensurePump(): void {
    if (!this.isRunning) this.wake();
  }

  submit({ id, bytes }: Pick<Stream, 'id' | 'bytes'>, meaning: Meaning, done: CallDone): FramedCall {
    const call = new DriverCall(
      this,
      { id, once: undefined, timeoutMs: 0 },
      bytes,
      this.nowMs(),
      meaning,
      done,
    );
    this.#streamReads.push(call);
    this.wake();
    return call;
  }

  send(id: number, body: Body): void {
    if (this.isOpen) this.#queue(encodeResponse({ id, body }));
  }

  onStreamEnd(stream: Stream): void {
    if (this.#streams.delete(stream.id)) this.#streamBytes -= stream.bytes + CALL_OVERHEAD_BYTES;
  }

  protected endWaits(): void {
    for (const call of this.#calls.values()) call.hurry();
  }

  readonly #onTurn = (): void => {
    this.#isTurnPlanned = false;
    this.#flush();
    this.proceed();
  };

  protected step(): boolean {
    const bytesMax = this.#greeting === 'awaited' ? HELLO_BYTES_MAX : this.#requestBytesMax;
    const frame = this.#frames.next(bytesMax);
    if (frame instanceof Uint8Array) {
      this.#onFrame(frame);
      if (++this.#turnRequests === TURN_REQUESTS.value) this.yieldTurn();
      return true;
    }
    if (frame === 'too-long') this.#breakOff(`a frame is longer than ${bytesMax} bytes`);
    else if (frame === 'bad-preamble') this.#breakOff('the first four bytes are not C1 45 44 0A');
    else if (this.#frames.unreadBytes > ALLOWANCE_BYTES && this.#parts.clients.memory.readers.refuses(this))
      this.#refuse(0, NO_MEMORY);
    else if (this.hasInputEnded) this.stopTaking();
    return false;
  }

  protected override afterSteps(): void {
    this.#turnRequests = 0;
    if (this.#streamReads.length > 0) for (const call of this.#streamReads.splice(0)) call.start();
    this.executor.onTurnEnd();
    this.queues.pump();
    this.#subscriptions?.pump();
    this.longResponses.pump(this.#outputBytes + this.connection.bufferedBytes);
    if (this.#relays !== null && this.#outputBytes + this.connection.bufferedBytes < PIECES_BYTES_MAX)
      this.#relays.pump();
    if (!this.isTaking && (this.#calls.size === 0 || !this.hasRoom)) this.close();
  }

  #onFrame(frame: Uint8Array): void {
    let request: Request;
    try {
      const id = idIfTooManyFields(frame);
      if (id !== null) {
        this.#refuse(id, {
          code: ErrorCode.INVALID,
          message: `the request has more than ${FIELDS_MAX} fields`,
        });
        return;
      }
      request = decodeRequest(frame);
    } catch (error) {
      this.#breakOff(`a frame is no request: ${toError(error).message}`);
      return;
    }
    const { id, body } = request;
    if (id === 0) this.#breakOff('a request has the id 0');
    else if ((this.#greeting === 'awaited') !== (body.case === 'hello'))
      this.#breakOff('the first request, and only the first, must be a hello');
    else if (body.case === 'hello') this.#onHello(id, body.value);
    else if (body.case === 'credit') {
      this.#streams.get(id)?.addCredit(body.value.responses);
      this.#subscriptions?.addCredit(id, body.value.responses);
    } else if (body.case === 'cancel') {
      this.#calls.get(id)?.cancel();
      this.#streams.get(id)?.end();
      this.#subscriptions?.end(id);
      this.#relays?.stopListening(id);
    } else if (this.#calls.has(id) || this.#streams.has(id) || this.#subscriptions?.has(id))
      this.#breakOff(`the id ${id} is in use`);
    else if (body.case === 'ping') this.send(id, PONG);
    else if (frame.length > ALLOWANCE_BYTES && this.#parts.clients.memory.readers.refuses(this))
      this.#refuse(id, NO_MEMORY, request);
    else if (this.#relays !== null && this.#parts.handover.retirement !== null)
      this.#refuse(
        id,
        { code: ErrorCode.UNAVAILABLE, message: retiredMessage(this.#parts.handover.retirement) },
        request,
      );
    else if (body.case === 'relay' && this.#relays !== null)
      this.#startRelay(request, body.value, frame.length, this.#relays);
    else if (body.case === 'listen' && this.#relays !== null) this.#relays.listen(id, body.value, this);
    else this.#start(request, frame.length);
  }

  #startRelay(request: Request, value: RelayMessage, bytes: number, relays: Relays): void {
    let heldBytes = 0;
    const relay = new Relay(relays, request, value, bytes, (call, body) => {
      this.#relayBytes -= heldBytes;
      this.#onCallDone(call, body);
    });
    this.#startCall(relay);
    if (bytes > ALLOWANCE_BYTES && this.#calls.has(request.id)) heldBytes = relay.heldBytes;
    this.#relayBytes += heldBytes;
  }

  #start(request: Request, bytes: number): void {
    const plain =
      this.translator.translate(request) ??
      sessionMeaning(request, this.client, this.#parts.commands, this.#parts.shards.options.random);
    if (plain === null) this.#startStream(request, bytes);
    else {
      const meaning = this.locks.inTurn(request, plain);
      this.#startCall(new DriverCall(this, request, bytes, this.client.heardAtMs, meaning, this.#onCallDone));
    }
  }

  #startCall(call: FramedCall): void {
    const { id, bytes } = call;
    this.#calls.set(id, call);
    this.#callBytes += bytes + CALL_OVERHEAD_BYTES;
    if (bytes > ALLOWANCE_BYTES) this.#longCallBytes += bytes;
    if (this.hasInputEnded) call.hurry();
    call.start();
  }

  readonly #onCallDone: CallDone = ({ id, bytes, once }, body) => {
    this.#calls.delete(id);
    this.#callBytes -= bytes + CALL_OVERHEAD_BYTES;
    if (bytes > ALLOWANCE_BYTES) {
      this.#longCallBytes -= bytes;
      this.#parts.clients.memory.readers.leave(this);
    }
    try {
      this.send(id, body);
    } catch (error) {
      if (!containDefect(error, 'reply')) throw error;
      this.send(id, defectBody(once === undefined ? 'no' : 'maybe'));
    }
  };

  #startStream(request: Request, bytes: number): void {
    const { id, body } = request;
    if (body.case === 'subscribe') {
      this.#subscriptions ??= new SubscriptionStreams(this.client, this.#parts, this);
      this.#subscriptions.start(id, body.value);
      return;
    }
    const reader = readerOf(request, this);
    if (reader === null)
      this.#refuse(id, { code: ErrorCode.PROTOCOL, message: 'this node does not know the request' });
    else if (this.#streams.size >= STREAMS_MAX)
      this.#refuse(id, {
        code: ErrorCode.OVERLOADED,
        message: `a connection has at most ${STREAMS_MAX} streams`,
      });
    else if (this.#parts.clients.memory.isFull && this.#streamBytes > ALLOWANCE_BYTES)
      this.#refuse(id, NO_MEMORY);
    else {
      const stream = new Stream({ id, bytes }, reader, this);
      this.#streams.set(id, stream);
      this.#streamBytes += bytes + CALL_OVERHEAD_BYTES;
      stream.wake();
    }
  }

  #onHello(id: number, hello: Hello): void {
    const client = this.client;
    this.#greeting = 'checking';
    client.isRelaying = hello.features.includes(Feature.Relay);
    client.review(this.#parts.users);
    greet(hello, client, this.#parts, (refused) => {
      if (!this.isTaking) return;
      const problem = refused ?? this.#moved();
      if (problem !== null) {
        this.#refuse(id, problem);
        this.end();
        return;
      }
      this.#greeting = 'done';
      this.#wantsMaps = hello.features.includes(Feature.ShardMap);
      if (client.isRelaying)
        this.#relays = new Relays(this.executor, this.longResponses, hello, (to, body) =>
          this.send(to, body),
        );
      const value = {
        version: PROTOCOL_VERSION,
        features: Object.values(Feature).filter((feature) => hello.features.includes(feature)),
        user: client.userName,
        nodeId: this.#parts.shards.options.id,
        shardMap: this.#hub.join(this, client),
        requestBytesMax: this.#requestBytesMax,
        identity: BigInt(this.#parts.shards.options.identity ?? 0),
      };
      this.send(id, { case: 'welcome', value });
    });
  }

  /** A retired cluster sends its drivers and proxies on, once the successor serves and has the proxies' subscribers. */
  #moved(): Problem | null {
    const { retirement, holdsClients } = this.#parts.handover;
    if (retirement?.isServing !== true || holdsClients) return null;
    return { code: ErrorCode.UNAVAILABLE, message: movedMessage(retirement) };
  }

  /** Refuses a request that became no call. Id 0 ends the connection. */
  #refuse(id: number, problem: Problem, request?: Request): void {
    this.#parts.clients.counts.errors++;
    this.send(id, errorBody({ ...refusal(problem), mayHaveApplied: request?.once?.repeated === true }));
    if (id === 0) this.close();
  }

  #breakOff(message: string): void {
    this.#refuse(0, { code: ErrorCode.PROTOCOL, message });
  }

  #queue(frame: Uint8Array): void {
    this.#output.push(frame);
    this.#outputBytes += frame.length;
    this.wake();
  }

  #flush(): void {
    if (this.#outputBytes === 0 || !this.isOpen) return;
    this.#parts.clients.counts.bytesOut += this.#outputBytes;
    this.connection.write(joinInSlab(this.#output));
    this.#output = [];
    this.#outputBytes = 0;
    this.#wroteAtMs = this.nowMs();
  }

  protected override close(): void {
    this.#flush();
    super.close();
  }

  protected forget(): void {
    this.#parts.clients.remove(this.client, this);
  }

  /** Drops the input, the streams and the calls that have not started. */
  protected release(): void {
    this.#frames.clear();
    this.client.wait.onClosed();
    this.#hub.leave(this);
    this.#relays?.stopListening();
    this.#subscriptions?.endAll();
    for (const call of this.#calls.values()) call.cancel();
    for (const stream of this.#streams.values()) stream.end();
  }
}
