/**
 * Records every message and its fate. A message is in flight from the sending of its last byte until that byte arrives or is
 * lost.
 */
import { assert } from '../../src/base/assert.ts';
import { PREAMBLE } from '../../src/server/peers/peer_protocol.ts';
import { type LabelledMessage, PeerStream, type StreamKind } from './peer_stream.ts';
import type { Fate, MessageRecord } from './record.ts';

const NODE = /^node\d/;
const STANDBY = /(^|>)standby\d/;

/** A message in flight. */
interface Flight {
  message: LabelledMessage;
  readonly sentUs: number;
}

/** One direction of a connection. */
class Direction {
  readonly from: number;
  readonly to: number;
  readonly stream: PeerStream;
  readonly flights: Flight[] = [];
  /** The number of bytes that have arrived. */
  arrived = 0;

  constructor(from: number, to: number, stream: PeerStream) {
    this.from = from;
    this.to = to;
    this.stream = stream;
  }
}

export class MessageLog {
  readonly #laneOf: (host: string) => number;
  readonly #directions = new Map<string, Direction>();
  /** For each connection, the direction that carried data first. Its sender is the side that dialled. */
  readonly #spoken = new Map<number, PeerStream>();
  readonly #messages: MessageRecord[] = [];

  /** @param laneOf The lane of a host by its name. */
  constructor(laneOf: (host: string) => number) {
    this.#laneOf = laneOf;
  }

  onSend(nowUs: number, connection: number, route: string, bytes: Uint8Array): void {
    const key = keyOf(connection, route);
    let direction = this.#directions.get(key);
    if (direction === undefined) {
      const [from, to] = route.split('>');
      const dialled = this.#spoken.get(connection);
      const kind = STANDBY.test(route)
        ? standbyStreamKind(bytes, dialled)
        : streamKind(from, to, dialled === undefined ? 'dialled' : 'answering');
      direction = new Direction(this.#laneOf(from), this.#laneOf(to), new PeerStream(kind, dialled));
      this.#directions.set(key, direction);
      this.#spoken.set(connection, dialled ?? direction.stream);
    }
    for (const message of direction.stream.push(bytes)) {
      const last = direction.flights.at(-1);
      // A fragmented write is still one message.
      if (message.kind === 'client' && last !== undefined && last.sentUs === nowUs) {
        last.message = direction.stream.join(last.message, message);
      } else {
        direction.flights.push({ message, sentUs: nowUs });
      }
    }
  }

  onArrive(
    nowUs: number,
    connection: number,
    route: string,
    byteCount: number,
    fate: 'arrived' | 'unheard',
  ): void {
    const direction = this.#directions.get(keyOf(connection, route));
    if (direction === undefined) return;
    direction.arrived += byteCount;
    for (let first = direction.flights[0]; first !== undefined; first = direction.flights[0]) {
      if (first.message.end > direction.arrived) return;
      direction.flights.shift();
      this.#end(nowUs, connection, direction, first, fate);
    }
  }

  /** @param keptBytes The number of bytes in flight that will still arrive. */
  onLost(nowUs: number, connection: number, route: string, keptBytes: number): void {
    const direction = this.#directions.get(keyOf(connection, route));
    if (direction === undefined) return;
    const { flights, arrived } = direction;
    const lostFrom = flights.findIndex(({ message }) => message.end > arrived + keptBytes);
    if (lostFrom === -1) return;
    for (const flight of flights.splice(lostFrom)) this.#end(nowUs, connection, direction, flight, 'lost');
  }

  /** All messages, including those in flight, sorted by send time. */
  finish(nowUs: number): MessageRecord[] {
    return this.since(0, nowUs);
  }

  /** Like `finish`, without the messages that ended before `fromUs`. */
  since(fromUs: number, nowUs: number): MessageRecord[] {
    const messages = this.#messages.slice(this.#messages.findLastIndex(({ endUs }) => endUs < fromUs) + 1);
    for (const [key, direction] of this.#directions) {
      for (const flight of direction.flights)
        messages.push(recordOf(nowUs, Number.parseInt(key, 10), direction, flight, 'flight'));
    }
    return messages.sort((a, b) => a.sentUs - b.sentUs || a.endUs - b.endUs);
  }

  #end(nowUs: number, connection: number, direction: Direction, flight: Flight, fate: Fate): void {
    this.#messages.push(recordOf(nowUs, connection, direction, flight, fate));
  }
}

function recordOf(
  nowUs: number,
  connection: number,
  { from, to }: Direction,
  flight: Flight,
  fate: Fate,
): MessageRecord {
  const { end: _end, raw: _raw, ...label } = flight.message;
  assert(flight.sentUs <= nowUs, 'a message is sent before its fate is decided', { flight, nowUs });
  return { from, to, sentUs: flight.sentUs, endUs: nowUs, fate, ...label, connection };
}

function keyOf(connection: number, route: string): string {
  return `${connection} ${route}`;
}

function streamKind(from: string, to: string, side: 'dialled' | 'answering'): StreamKind {
  if (!NODE.test(from) && !NODE.test(to)) return side === 'dialled' ? 'own-request' : 'own-answer';
  if (!NODE.test(from)) return 'request';
  if (!NODE.test(to)) return 'answer';
  return side === 'dialled' ? 'peer-dialled' : 'peer-answering';
}

/** A standby is a client of some nodes and a peer of others, so only a connection's first bytes tell which. */
function standbyStreamKind(bytes: Uint8Array, dialled: PeerStream | undefined): StreamKind {
  if (dialled === undefined) return bytes[0] === PREAMBLE[0] ? 'peer-dialled' : 'request';
  return dialled.kind === 'peer-dialled' ? 'peer-answering' : 'answer';
}
