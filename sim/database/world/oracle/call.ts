/** The oracle's record of one request, from its first sending to its last answer. */
import type { Moment } from '../../model/database.ts';
import type { Expected } from '../../model/reply.ts';
import {
  describeRequest,
  endsWatches,
  hasTrait,
  isWords,
  keysIn,
  type Request,
} from '../../model/request.ts';
import type { ShardTime } from './timeline.ts';

/** A place in the timeline at which a request has executed. */
export interface Placement {
  /** The state that it saw. */
  readonly position: number;
  readonly moment: Moment;
}

/** What the oracle remembers of one connection. */
export class Connection {
  isToProxy = false;
  /** Its commands keep their order only within each shard. */
  isToClusterPort = false;
  /** Its calls that may still restrict later ones, oldest first. */
  earlier: Call[] = [];
  /** Those of its current pipeline. */
  pipeline: Call[] = [];
  /** The WATCH commands that apply to its next MULTI. */
  readonly watches: Call[] = [];
  /** For each key, the position that its last stale read saw at least. */
  readonly stalePositions = new Map<string, number>();
}

export class Call {
  readonly name: string;
  readonly request: Request;
  /** The timeline's position when it was first sent. */
  readonly start: number;
  readonly startUs: number;
  /** The WATCH commands that make this MULTI conditional. */
  readonly watches: readonly Call[];
  /** Null if it scans. */
  readonly keys: readonly string[] | null;
  /** Null for a driver's call, which has no order. */
  readonly connection: Connection | null;
  /** The calls before it in its pipeline. */
  readonly after: readonly Call[];
  /** Its `MINREV`, and the position at which its key got that revision. */
  minimum: { readonly revision: number; readonly position: number } | null = null;
  /** It was sent again, so it has lost its place in the connection's order. */
  isRepeated = false;
  /** A node has merged it with others. If that failed, the proxy has sent it again by itself. */
  wasMerged = false;
  /** How often a proxy's call with it has reached a node. */
  relays = 0;
  /** It was sent in the storm of a run with an upgrade. */
  isBeforeUpgrade = false;
  /** Which strings that hold JSON it may have found in a search index. */
  indexedStrings: 'all' | 'some' | 'none' = 'none';
  /** It was refused, or answered with an error, or EXEC was aborted. */
  hasFailed = false;
  /** What the model answered at its entry. A blocking command may have had several, all but the last with a null. */
  executed: { readonly position: number; readonly answer: Expected; readonly hasChanged: boolean } | null =
    null;
  /** Entries that decided its answer and wrote nothing. */
  readonly placements: Placement[] = [];
  /** The times at which nodes have evaluated it without an entry. */
  readonly timesMs: number[] = [];
  /** The same for each read across shards without locks. */
  readonly shardTimes: (readonly ShardTime[])[] = [];
  /** Why it must not take effect from now on. */
  barred: string | null = null;
  /** The earliest state that explains its answer, or the one that its entry made. Null until it is answered. */
  position: number | null = null;
  /** The timeline's position when it was answered. */
  end: number | null = null;

  constructor(name: string, request: Request, start: number, startUs: number, connection: Connection | null) {
    const { action } = request;
    this.name = name;
    this.request = request;
    this.start = start;
    this.startUs = startUs;
    this.connection = connection;
    this.after = connection?.pipeline ?? [];
    const ended = (endsWatches(action) && connection?.watches.splice(0)) || [];
    this.watches = 'multi' in action ? ended : [];
    const watched = this.watches.flatMap(({ keys }) => keys ?? []);
    this.keys = hasTrait(action, 'scans') ? null : [...keysIn(action), ...watched];
    if (connection !== null) connection.pipeline = [...this.after, this];
    if ('watch' in action) connection?.watches.push(this);
  }

  /** Its writes are deduplicated, so only its first entry counts. */
  get isOnce(): boolean {
    return this.request.isOnce === true;
  }

  get isStale(): boolean {
    return typeof this.request.level === 'number';
  }

  /** It has written, and that was not just an attempt of a blocking command that found nothing. */
  get hasTakenEffect(): boolean {
    const { action } = this.request;
    if (this.executed?.hasChanged !== true) return false;
    return this.executed.answer !== null || !isWords(action) || !hasTrait(action, 'blocks');
  }

  toString(): string {
    const watches = this.watches.map(({ request }) => ` after ${describeRequest(request)}`).join('');
    return `${this.name} at ${this.startUs / 1000} ms, ${describeRequest(this.request)}${watches}`;
  }
}

export function blocks({ request: { action } }: Call): boolean {
  return isWords(action) && hasTrait(action, 'blocks');
}
