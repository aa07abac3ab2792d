/**
 * One end of the channel between the main thread and the Lua thread. Both ends receive synchronously. The Lua thread must,
 * because `redis.call` returns its reply. The main thread does so because an event loop turn costs far more than a call.
 */
import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import type { Result } from '../kv/requests/result.ts';
import type { LuaEnding, LuaJob } from '../script/lua.ts';
import type { Purpose } from '../script/running_script.ts';
import type { Piece } from './pieces.ts';

export interface Word {
  readonly type: 'word';
  readonly value: Uint8Array;
}

/** Starts a script. The items are its source, keys and arguments. */
export interface JobMessage extends Pick<LuaJob, 'action' | 'seed' | 'limits'> {
  readonly type: 'job';
  readonly keyCount: number;
  readonly items: readonly Word[];
}

export type ThreadMessage =
  | { readonly type: 'call'; readonly purpose: Purpose; readonly items: readonly Word[] }
  | ({
      readonly type: 'end';
      readonly items: readonly [Result];
      /** The memory that the thread may keep while it is idle: garbage in V8's heap, or outside it, as the interpreters that it has dropped. */
      readonly externalBytes: number;
    } & Omit<LuaEnding, 'result'>);

export interface ChannelEnd {
  readonly port: MessagePort;
  /** Counters in shared memory: how many messages were sent to this end, and how many to the other end. */
  readonly sentHere: Int32Array;
  readonly sentThere: Int32Array;
}

export function wordOf(value: Uint8Array): Word {
  return { type: 'word', value };
}

export function send({ port, sentThere }: ChannelEnd, { nodes, buffers }: Piece): void {
  port.postMessage(nodes, buffers);
  Atomics.add(sentThere, 0, 1);
  Atomics.notify(sentThere, 0);
}

/** Blocks for up to `timeoutMs`. Returns null if nothing arrived. */
export function receive({ port, sentHere }: ChannelEnd, timeoutMs: number): Piece['nodes'] | null {
  for (;;) {
    // Read the counter before the port, so that a piece arriving in between ends the wait.
    const sent = Atomics.load(sentHere, 0);
    const received = receiveMessageOnPort(port);
    if (received !== undefined) return received.message;
    if (Atomics.wait(sentHere, 0, sent, timeoutMs) === 'timed-out') return null;
  }
}
