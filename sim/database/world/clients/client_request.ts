/** The requests that a scenario lists. Audited clients are numbered after the plain ones. */
import type { Request } from '../../model/request.ts';
import type { WorkloadRequest } from './workload.ts';

export type ClientRequest = WorkloadRequest | Request;
