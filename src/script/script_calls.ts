/**
 * Executes `redis.call` for one script. Calls pass through the command table and the ACL check, like a connection's
 * commands.
 */

import { describeDenial, Rights } from '../access/rights.ts';
import { applyRules } from '../access/user.ts';
import { fractions } from '../base/fractions.ts';
import type { ScriptStore } from '../kv/evaluation/evaluation.ts';
import { isStep, isWrite, operationOf } from '../kv/operations/operation.ts';
import { answerTooLong } from '../kv/requests/answers.ts';
import type { Script } from '../kv/requests/request.ts';
import type { Result } from '../kv/requests/result.ts';
import { isWork } from '../kv/slices.ts';
import type { Message } from '../kv/transactions/messages.ts';
import type { Work } from '../kv/work.ts';
import { answer, pageForScript, plainAnswer } from '../protocol/answer.ts';
import { inRedisWords, isWord } from '../protocol/arguments.ts';
import type {
  AnswerForm,
  ClientCommand,
  CommandContext,
  Commands,
  FoundCommand,
  ProtocolLimits,
} from '../protocol/command.ts';
import { makeCommand } from '../protocol/command_table.ts';
import { codedReply, errorReply, inProtocol, OK, type Reply, timeReply } from '../protocol/reply.ts';
import { fitsAnswer, isShort } from '../protocol/reply_parts.ts';
import { unknownCursor } from '../protocol/scan_cursor.ts';
import type { Purpose, ReplyOrWork } from './running_script.ts';
import { type CursorMemory, ScriptCursors } from './script_cursors.ts';

export interface ScriptEnvironment {
  readonly commands: Commands;
  readonly limits: ProtocolLimits;
  readonly cursors: () => CursorMemory;
  /** Counts the subscriptions at this node that a message would reach. */
  readonly audienceOf?: (message: Message) => Work<number>;
}

const NOT_ALLOWED = errorReply('This Redis command is not allowed from script');
const READ_ONLY = errorReply('Write commands are not allowed from read-only scripts.');
const PUBLISH_STEPS = 10;
/** A whole turn of the event loop. */
const COSTLY_STEPS = 30_000;

export class ScriptCalls {
  readonly cursors: ScriptCursors;
  readonly #seed: number;
  /** The source of randomness for commands such as RANDOMKEY, from the first one on. */
  #random: (() => number) | null = null;
  #protocol: 2 | 3 = 2;
  readonly #setting: ScriptEnvironment;
  readonly #store: ScriptStore;
  readonly #mode: Script['mode'];
  readonly #rights: Rights | null;
  readonly #context: CommandContext & { bucket: string; used: FoundCommand[] };

  constructor(script: Script, store: ScriptStore, setting: ScriptEnvironment, seed: number) {
    const { bucket, mode, rules } = script;
    this.cursors = new ScriptCursors(script, setting.cursors);
    this.#seed = seed;
    this.#setting = setting;
    this.#store = store;
    this.#mode = mode;
    this.#rights = rules === undefined ? null : new Rights(applyRules('', rules));
    const { keyBytes, valueBytes, lineBytes, databases, commonRevision = () => 0 } = setting.limits;
    this.#context = {
      commands: setting.commands,
      bucket,
      used: [],
      keyBytes,
      valueBytes,
      lineBytes,
      commonRevision,
      databases,
    };
  }

  call(words: readonly Uint8Array[], purpose: Purpose): ReplyOrWork {
    if (purpose === 'setresp') {
      this.#protocol = isWord(words[0], '3') ? 3 : 2;
      return OK;
    }
    const { used } = this.#context;
    while (used.length > 0) used.pop();
    const command = makeCommand(words[0], words.slice(1), this.#context);
    return (command as { wasCostly?: true }).wasCostly === true
      ? this.#executeAfterPause(command, purpose)
      : this.#execute(command, purpose);
  }

  *#executeAfterPause(command: ClientCommand, purpose: Purpose): Work<Reply> {
    yield COSTLY_STEPS;
    const started = this.#execute(command, purpose);
    return isWork(started) ? yield* started : started;
  }

  #execute(command: ClientCommand, purpose: Purpose): ReplyOrWork {
    if (command.verb === 'invalid') return errorReply(inRedisWords(command).message);
    const denial = this.#rights?.check(command, this.#context.used) ?? null;
    if (purpose === 'check') return { type: 'boolean', value: denial === null };
    if (denial !== null) return codedReply('NOPERM', describeDenial(denial));
    if (command.verb === 'say') return command.reply;
    if (command.verb === 'node' && command.name === 'time') return timeReply(this.#store.nowMs);
    if (command.verb === 'publish') return this.#publish(command.message);
    if (command.verb === 'use') {
      this.#context.bucket = command.bucket;
      return OK;
    }
    if (command.verb !== 'ask' && command.verb !== 'scan-on') return NOT_ALLOWED;
    let { request } = command;
    if (command.verb === 'scan-on') {
      if (command.resume !== undefined) return NOT_ALLOWED;
      const from = this.cursors.find(command.cursor);
      if (from === null) return errorReply(unknownCursor(command.cursor));
      request = { ...command.request, from };
    }
    const { scriptRefusal } = operationOf(request);
    if (scriptRefusal !== null) return errorReply(scriptRefusal);
    if (!isStep(request) || request.type === 'script') return NOT_ALLOWED;
    // V8 caches these loads for any number of shapes, but not the operator `in`.
    const { readLevel, seed } = request as { readLevel?: unknown; seed?: unknown };
    if (readLevel !== undefined) return NOT_ALLOWED;
    if (this.#mode === 'read' && isWrite(request)) return READ_ONLY;
    if (seed !== undefined && 'seed' in request) request = { ...request, seed: this.#drawSeed() };
    const form = command.verb === 'scan-on' ? 'page' : command.form;
    const started = this.#store.call(this.#rights?.restrict(request) ?? request);
    return isWork(started) ? this.#replyLater(started, form) : this.#reply(started, form);
  }

  #drawSeed(): number {
    // A different seed keeps this independent of `math.random`.
    this.#random ??= fractions(~this.#seed);
    return this.#random() * 2 ** 32;
  }

  *#replyLater(work: Work<Result>, form: AnswerForm): Work<Reply> {
    const reply = this.#reply(yield* work, form);
    return isWork(reply) ? yield* reply : reply;
  }

  #reply(result: Result, form: AnswerForm): ReplyOrWork {
    if (form === 'plain') return plainAnswer(result);
    if (form === 'page') return pageForScript(result, this.cursors.remember);
    const reply = inProtocol(answer('resp', form, result, this.cursors.remember), this.#protocol);
    return isShort(reply) ? reply : this.#withinLimit(reply);
  }

  /** A script gets its reply whole. A command's own form can make that far longer than its result, which alone was checked so far. */
  *#withinLimit(reply: Reply): Work<Reply> {
    return (yield* fitsAnswer(reply, this.#protocol)) ? reply : plainAnswer(answerTooLong());
  }

  /** A read-only script may run twice, since clients repeat it freely. So it may not publish, as in Redis. */
  *#publish(message: Message): Work<Reply> {
    if (this.#mode === 'read') return READ_ONLY;
    this.#store.publish(message);
    yield PUBLISH_STEPS;
    const { audienceOf } = this.#setting;
    return { type: 'integer', value: audienceOf === undefined ? 0 : yield* audienceOf(message) };
  }
}
