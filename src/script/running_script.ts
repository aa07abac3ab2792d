/** What the libraries know of the script that calls them. Nothing in it outlives one run. */
import type { Work } from '../kv/work.ts';
import type { Reply } from '../protocol/reply.ts';
import type { Budget } from './budget.ts';
import type { Value } from './values.ts';

/**
 * - `run` executes a command;
 * - `check` only answers whether the user may run it, as a boolean or an error;
 * - `setresp` has one word, the protocol of the later replies.
 */
export type Purpose = 'run' | 'check' | 'setresp';
export type Call<Answer> = (words: readonly Uint8Array[], purpose: Purpose) => Answer;
/** A short command answers at once. The work of a long one has begun, so the caller must take its first step at once. */
export type ReplyOrWork = Reply | Work<Reply>;

type JsonSettings = Readonly<Record<string, readonly Value[]>> | null;

export interface RunningScript {
  readonly keys: readonly Uint8Array[];
  readonly args: readonly Uint8Array[];
  readonly budget: Budget;
  /** Answers without a pause. Its errors end the script. */
  readonly call: Call<Reply>;
  /** The generator behind `math.random`. `math.randomseed` replaces it. */
  random: () => number;
  /** Set by `redis.setresp`. */
  protocol: 2 | 3;
  /** The settings of `cjson` that the script has changed. */
  jsonSettings: JsonSettings;
  /** The same for each table that `cjson.new` has made. */
  jsonInstances?: JsonSettings[];
}

/** A library function. An array stands for several results. @throws LuaError */
export type Native = (script: RunningScript, args: readonly Value[]) => Value | Value[];
export type Library = Readonly<Record<string, Value | Native>>;
