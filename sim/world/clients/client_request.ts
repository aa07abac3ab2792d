/** The requests that a scenario lists. Explorers are numbered after the plain clients, and audited clients after them. */
import type { Request } from '../../model/request.ts';
import type { Sent } from '../explorer/conversation.ts';
import type { WorkloadRequest } from './workload.ts';

export type ClientRequest = WorkloadRequest | Sent | Request;
