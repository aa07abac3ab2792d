/** The requests that a scenario lists. Explorers are numbered after the plain clients, and audited clients after them. */
import type { Request } from '../../model/request.ts';
import type { Dialect } from './dialect.ts';
import type { WorkloadRequest } from './workload.ts';

/** A command of an explorer. */
export interface Sent {
  readonly as: Dialect;
  readonly words: readonly string[];
}

export type ClientRequest = WorkloadRequest | Sent | Request;
