/** What a worker thread starts with. */
import type { Waiter } from './atomics.ts';
import type { OpenFile } from './file_values.ts';
import type { Listening } from './net.ts';
import type { End, Parcel } from './ports.ts';

/** What the threads of a process share. */
export interface Family {
  readonly waiters: Set<Waiter>;
  readonly descriptors: Map<number, OpenFile>;
  readonly listening: Listening;
  lastId: number;
}

/** What a worker gets from its parent. */
export interface ThreadStart {
  readonly id: number;
  readonly family: Family;
  readonly parentEnd: End;
  readonly workerData: Parcel;
  readonly environmentData: ReadonlyMap<unknown, unknown>;
  /** Replaces these fields of its `process`. */
  readonly inherited: { readonly pid: number; readonly env?: object };
}
