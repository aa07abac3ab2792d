/** The oracle's record of one request, from its first sending to its last answer. */
import type { Moment } from '../../model/database.ts';
import type { Expected } from '../../model/reply.ts';
import { describeRequest, hasTrait, isWords, keysIn, type Request } from '../../model/request.ts';

/** A place in the timeline at which a request has executed. */
export interface Placement {
  /** The state that it saw. */
  readonly position: number;
  readonly moment: Moment;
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
  /** Its writes are deduplicated, so only its first entry counts. */
  isOnce: boolean;
  /** What the model answered at its entry. A blocking command may have had several, all but the last with a null. */
  executed: { readonly position: number; readonly answer: Expected; readonly hasChanged: boolean } | null =
    null;
  /** Entries that decided its answer and wrote nothing. */
  readonly placements: Placement[] = [];
  /** The times at which nodes have evaluated it without an entry. */
  readonly timesMs: number[] = [];
  /** Why it must not take effect from now on. */
  barred: string | null = null;
  /** The earliest state that explains its answer, or the one that its entry made. Null until it is answered. */
  position: number | null = null;
  /** The timeline's position when it was answered. */
  end: number | null = null;

  constructor(name: string, request: Request, start: number, startUs: number, watches: readonly Call[]) {
    this.name = name;
    this.request = request;
    this.start = start;
    this.startUs = startUs;
    this.watches = watches;
    this.isOnce = request.isOnce === true;
    const watched = watches.flatMap(({ keys }) => keys ?? []);
    this.keys = hasTrait(request.action, 'scans') ? null : [...keysIn(request.action), ...watched];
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
