/**
 * The model of one explorer connection. It takes each command with its reply, tracks the connection's state (user, bucket,
 * watches, queued commands, read level, cursors), and has the judge check the reply.
 */

import { sometimes } from '../../../src/base/rare.ts';
import type { ClientReply } from '../../../src/client/reply_reader.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import type { Guard, OnceWrite, Point, Read, Write } from '../../../src/kv/request.ts';
import {
  type Answer,
  answerOfReply,
  describeAnswer,
  isRefusal,
  refused,
  sameAnswer,
  undoneBy,
} from '../../spec/answer.ts';
import { type AnyMeaning, meaningOf, type Terms } from '../../spec/connection_commands.ts';
import { type Asked, bind, isImmediateAnswer, isPoint, isRead, says as saying } from '../../spec/meaning.ts';
import { isMistake } from '../../spec/mistakes.ts';
import type { ModelStep } from '../../spec/model.ts';
import { placeholderIn, resolveFromModel } from '../../spec/placeholders.ts';
import { expectedFromScript } from '../../spec/scripts.ts';
import { patternOf } from '../../spec/store_commands.ts';
import type { Dialect } from '../clients/dialect.ts';
import type { OwnBuckets } from './buckets.ts';
import { anyOf, type Form, type Judge, PLAIN, type Watched, type Window } from './judge.ts';
import { ModelUser } from './login.ts';

/** A command as it was sent. */
export interface Sent {
  readonly as: Dialect;
  readonly words: readonly string[];
}

/** A command between MULTI and EXEC: either a step for the store, or a fixed answer. */
type Queued = { readonly step: ModelStep; readonly form: (as: Dialect) => Form } | { readonly says: Answer };

/** How the reply to a command is judged. */
type Step =
  | { readonly type: 'says'; readonly answer: Answer }
  | { readonly type: 'write'; readonly meantFor: (found: Write | null) => Write; readonly form: Form }
  | { readonly type: 'read'; readonly read: Read; readonly terms: Terms; readonly form: Form }
  | {
      readonly type: 'evaluated';
      readonly watched: readonly Watched[];
      readonly steps: readonly ModelStep[];
      readonly form: Form;
    }
  | { readonly type: 'denied' }
  | { readonly type: 'hello'; readonly protocol: number }
  | { readonly type: 'watch'; readonly keys: readonly Uint8Array[] };

function says(answer: Answer): Step {
  return { type: 'says', answer };
}

/** Matches any error. When a command has several mistakes, the server chooses which to report. */
const REFUSED = '!';

const LINEARIZABLE: Terms = ['LINEARIZABLE'];
const REMEMBERED_CURSORS = 2n ** 52n;
/** RESP cursors must stay below this, because Redis clients store a cursor in a double. */
const NARROW_CURSORS = 2n ** 53n;

export class Conversation {
  readonly #judge: Judge;
  readonly #buckets: OwnBuckets;
  /** The user that this connection created last. `#user` is the one logged in, or null for the default user. */
  #created: ModelUser | null = null;
  #user: ModelUser | null = null;
  #bucket = 'default';
  #watched: Watched[] = [];
  /** The commands queued since MULTI, or null outside a transaction. */
  #queue: Queued[] | null = null;
  /** The bucket of the next queued command; it stays in use if EXEC succeeds. */
  #queuedBucket = '';
  #isBroken = false;
  #terms = LINEARIZABLE;
  /** Maps each SCAN cursor that the node has stored under a number to the key at which the scan continues. */
  readonly #cursors = new Map<string, string>();
  #cursor = '0';
  /** Where the last page of a range ended. */
  #page = '-';
  #session = 0;
  #number = 0;
  /** The revision at which the last feed page ended; `#oldest` is the oldest at which a feed may start. */
  #feedEnd = 0;
  #oldest = 0;

  constructor(judge: Judge, buckets: OwnBuckets) {
    this.#judge = judge;
    this.#buckets = buckets;
  }

  /** Whether the current bucket belongs to this explorer. */
  get isInOwnBucket(): boolean {
    return this.#isOwn(this.#bucket);
  }

  get isQueueing(): boolean {
    return this.#queue !== null;
  }

  /** Replaces a placeholder in angle brackets with its current value. */
  resolve(word: string): string {
    const [name, argument] = placeholderIn(word);
    switch (name) {
      case 'main':
        return this.#buckets.main;
      case 'side':
        return this.#buckets.side;
      case 'database':
        return /^db(\d+)$/.exec(this.#buckets.side)?.[1] ?? '16';
      case 'written':
        return String(this.#judge.writtenAt);
      case 'session':
        return String(Math.max(1, this.#session));
      case 'number': {
        const number = Math.max(1, this.#number + Number(argument));
        this.#number = Math.max(this.#number, number);
        return String(number);
      }
      case 'cursor':
        return this.#cursor;
      case 'page':
        return this.#page;
      case 'told':
        return String(this.#feedEnd);
      case 'oldest':
        return String(this.#oldest);
      default:
        return resolveFromModel(word, this.#judge.model, this.#bucket, this.#judge.model.nowMs);
    }
  }

  /** Updates the model for an AUTH or ACL SETUSER. Returns the expected answer, or null if the rights are unknown. */
  logIn(words: readonly string[]): Answer {
    if (this.#queue !== null) {
      this.#isBroken = true;
      return refused('is not allowed in a transaction');
    }
    if (words[0] === 'ACL') this.#created = new ModelUser(words);
    else if (words[1] !== 'default' && this.#created === null) return null;
    const isUser = words[0] === 'ACL' ? this.#user !== null : words[1] !== 'default';
    this.#user = isUser ? this.#created : null;
    // Restart the scan, because a cursor stored on the node is valid only for the user who got it.
    this.#cursor = '0';
    return 'OK';
  }

  /**
   * @param excuse `not done`: the reply is a refusal that a fault explains, and the command was not executed.
   * @returns What is wrong with the reply, or null.
   */
  take({ as, words }: Sent, reply: ClientReply, window: Window, excuse: 'none' | 'not done'): string | null {
    const isWrong = isMistake(words, as);
    const wasQueueing = this.isQueueing;
    const meaning = isWrong ? saying(REFUSED) : meaningOf(words, as);
    const actual = answerOfReply(reply);
    const isDenied = this.#isDenied(words, meaning);
    // After a WATCH that failed, EXEC must refuse: a client may have sent it without waiting for the answer.
    if ((isWrong || isDenied) && (wasQueueing || words[0] === 'WATCH')) this.#isBroken = true;
    if (isDenied) {
      sometimes('an explorer is denied a command');
      // READ and SESSION DO wrap another command, and may reject its type before they check permissions.
      const isRight = /^!(NOPERM|READ takes a read|SESSION DO takes a write)$/.test(String(actual));
      return isRight || excuse === 'not done'
        ? null
        : `was answered ${describeAnswer(actual)} without the right`;
    }
    const step = this.#stepOf(meaning, as);
    if (wasQueueing && !this.isQueueing && Array.isArray(actual)) this.#bucket = this.#queuedBucket;
    if (excuse === 'not done') {
      if (step.type === 'watch') this.#isBroken = true;
      return step.type === 'says' ? `was answered ${describeAnswer(actual)}` : null;
    }
    switch (step.type) {
      case 'says':
        if (step.answer === REFUSED && isRefusal(actual)) return null;
        if (describeAnswer(step.answer) === describeAnswer(actual)) return null;
        return `was answered ${describeAnswer(actual)}, and not ${describeAnswer(step.answer)}`;
      case 'write': {
        const problem = this.#judge.write(step.meantFor, actual, step.form);
        if (words[0] === 'SESSION' && words[1] === 'OPEN' && typeof actual === 'number') {
          this.#session = actual;
          this.#number = 0;
        }
        return problem;
      }
      case 'evaluated':
        return this.#judge.evaluated(step.watched, step.steps, actual, window, step.form);
      case 'denied':
        return actual === refused('NOPERM')
          ? null
          : `was answered ${describeAnswer(actual)} without the right`;
      case 'hello':
        return Array.isArray(actual) && actual[actual.indexOf('proto') + 1] === step.protocol
          ? null
          : `was answered ${describeAnswer(actual)}`;
      case 'watch': {
        if (actual !== 'OK') return `was answered ${describeAnswer(actual)}`;
        const revisions = this.#judge.revisions(this.#bucket, step.keys, window);
        for (const [at, key] of step.keys.entries())
          this.#watched.push({ bucket: this.#bucket, key, revisions: revisions[at] });
        return null;
      }
      case 'read':
        return this.#takeRead(step, reply, window);
    }
  }

  #isDenied(words: readonly string[], meaning: AnyMeaning): boolean {
    if (this.#user === null || isImmediateAnswer(meaning) || words[0] === 'EVAL') return false;
    const bucket = this.isQueueing ? this.#queuedBucket : this.#bucket;
    return !this.#user.mayRun(words) || !this.#user.maySend(meaning, bucket);
  }

  /** Completes a request with its bucket, and with the user's key filter (for a scan) or name (for a session). */
  #bind(asked: Asked, bucket: string): Read | Write {
    const request = bind(asked, bucket);
    if (isRead(request) && !isPoint(asked)) return { ...request, ...this.#user?.view };
    return request.type.startsWith('session-') ? { ...request, ...this.#owner } : request;
  }

  get #owner(): { owner?: string } {
    return this.#user === null ? {} : { owner: this.#user.name };
  }

  #callsOf({ calls, verbs }: Extract<AnyMeaning, { does: 'script' }>, bucket: string): ModelStep[] {
    return calls.map((call, at) => {
      const step = bind(call, bucket) as Point;
      const isAllowed = this.#user === null || (this.#user.mayRun([verbs[at]]) && this.#user.may(step));
      return isAllowed ? step : { type: 'denied' };
    });
  }

  #stepOf(meaning: AnyMeaning, as: Dialect): Step {
    const isExec =
      'does' in meaning &&
      (meaning.does === 'exec' || (meaning.does === 'once' && isExecIn(meaning.carried)));
    const isOfQueue = 'does' in meaning && ['multi', 'discard'].includes(meaning.does);
    if (this.#queue !== null && !isExec && !isOfQueue) return says(this.#enqueue(this.#queue, meaning));
    if (isImmediateAnswer(meaning)) return says(meaning.says);
    if ('does' in meaning) return this.#do(meaning, as);
    const request = this.#bind(meaning, this.#bucket);
    if (isRead(request))
      return { type: 'read', read: request, terms: this.#terms, form: this.#formOf(request) };
    // In the text protocol, DEL answers OK instead of a count.
    const isShort = request.type === 'delete' && as === 'text';
    return { type: 'write', meantFor: () => request, form: isShort ? () => 'OK' : PLAIN };
  }

  #do(meaning: Extract<AnyMeaning, { does: string }>, as: Dialect): Step {
    switch (meaning.does) {
      case 'multi':
        if (this.#queue !== null) return says(refused('MULTI calls can not be nested'));
        this.#queue = [];
        this.#queuedBucket = this.#bucket;
        return says('OK');
      case 'exec':
        return this.#exec(as);
      case 'discard':
        if (this.#queue === null) return says(refused('without MULTI'));
        this.#endTransaction();
        return says('OK');
      case 'unwatch':
        this.#watched = [];
        this.#isBroken = false;
        return says('OK');
      case 'watch':
        return { type: 'watch', keys: meaning.keys };
      case 'use':
        this.#bucket = meaning.bucket;
        return says('OK');
      case 'group':
        if (meaning.group !== 1) return says(refused('does not host group'));
        return says(this.#watched.length === 0 ? 'OK' : refused('UNWATCH first'));
      case 'consistency':
        if (meaning.terms === null) return says(this.#terms.join(' ').replace(' MINREV 0', ''));
        this.#terms = meaning.terms;
        return says('OK');
      case 'scan': {
        const read = this.#scan(meaning, this.#bucket);
        return { type: 'read', read, terms: this.#terms, form: (...page) => this.#pageForm(as, ...page) };
      }
      case 'read': {
        const { carried, terms } = meaning;
        const step = isImmediateAnswer(carried) ? says(null) : this.#stepOf(carried, as);
        return step.type === 'read' ? { ...step, terms } : says(refused('READ takes a read'));
      }
      case 'script': {
        const steps = this.#callsOf(meaning, this.#bucket);
        // If a script's first call is denied, no log entry names the bucket, so there is no entry to check.
        if (steps[0].type === 'denied') return { type: 'denied' };
        return { type: 'evaluated', watched: [], steps, form: expectedFromScript };
      }
      case 'hello':
        return { type: 'hello', protocol: meaning.protocol };
      case 'once':
        return this.#once(meaning, as);
    }
  }

  #once({ session, number, carried }: Extract<AnyMeaning, { does: 'once' }>, as: Dialect): Step {
    const step = isImmediateAnswer(carried) ? says(null) : this.#stepOf(carried, as);
    if (step.type === 'says' && isExecIn(carried)) return step;
    const isOnce = step.type === 'write' && !step.meantFor(null).type.startsWith('session-');
    if (!isOnce) return says(refused('SESSION DO takes a write'));
    return {
      type: 'write',
      meantFor: (found) => {
        const inner = found?.type === 'session-write' ? found.write : null;
        return {
          type: 'session-write',
          session,
          number,
          write: step.meantFor(inner) as OnceWrite,
          ...this.#owner,
        };
      },
      // A repeated sequence number makes the session return the earlier command's answer.
      form: (right, actual) => (sameAnswer(right, actual) ? actual : step.form(right, actual)),
    };
  }

  #exec(as: Dialect): Step {
    const [queue, watched, isBroken] = [this.#queue, this.#watched, this.#isBroken];
    if (queue === null) return says(refused('without MULTI'));
    this.#endTransaction();
    if (isBroken) return says(refused('Transaction discarded'));
    if (watched.some((key) => this.#user?.mayRead(key) === false)) return says(refused('NOPERM'));
    const steps = queue.flatMap((queued) => ('step' in queued ? [queued.step] : []));
    // The model counts the steps, and the client all that it has queued.
    const places = queue.flatMap((queued, at) => ('step' in queued ? [at] : []));
    const form: Form = (right, actual) => {
      const failed = places.find((_place, step) => right === undoneBy(step));
      if (failed !== undefined) return undoneBy(failed);
      if (!Array.isArray(right) || right.length !== steps.length || !Array.isArray(actual)) return right;
      const answers = [...right];
      return queue.map((queued, at) =>
        'says' in queued ? queued.says : queued.form(as)(answers.shift(), actual[at]),
      );
    };
    if (steps.some((step) => step.type === 'calls' || !isPoint(step)))
      return { type: 'evaluated', watched, steps, form };
    return {
      type: 'write',
      meantFor: (found) => {
        const noted = found?.type === 'transaction' ? found.guards : [];
        const guards = watched.map(({ bucket, key, revisions }, at): Guard => {
          const guard = noted[at];
          // The leader fails the watch of a missing key if the key was created, or if its journal cannot tell.
          if (guard?.type === 'revision' && guard.is === '<' && revisions.includes(0))
            return { type: 'revision', bucket, key, is: '<', revision: 0 };
          const seen =
            guard?.type === 'revision' && revisions.includes(guard.revision) ? guard.revision : revisions[0];
          return { type: 'revision', bucket, key, is: '=', revision: seen };
        });
        return { type: 'transaction', guards, success: steps as Point[], failure: [] };
      },
      form: (answer, actual) =>
        Array.isArray(answer) ? (answer[0] === 1 ? form(answer[1], actual) : null) : form(answer, actual),
    };
  }

  #endTransaction(): void {
    this.#queue = null;
    this.#watched = [];
    this.#isBroken = false;
  }

  /** Queues a command after MULTI and returns the expected answer. */
  #enqueue(queue: Queued[], meaning: AnyMeaning): Answer {
    const queued = this.#queuedOf(meaning);
    if (queued !== null) {
      queue.push(queued);
      return 'QUEUED';
    }
    this.#isBroken = true;
    if (isImmediateAnswer(meaning) && isRefusal(meaning.says)) return meaning.says;
    if ('does' in meaning && (meaning.does === 'read' || meaning.does === 'once')) {
      const { does, carried } = meaning;
      if (does === 'read' && !this.#isRead(carried)) return refused('READ takes a read');
      if (does === 'once' && !this.#isOnceWrite(carried)) return refused('SESSION DO takes a write');
    }
    return refused('is not allowed in a transaction');
  }

  /** Returns null if a transaction may not contain the command. */
  #queuedOf(meaning: AnyMeaning): Queued | null {
    const bucket = this.#queuedBucket;
    if (isImmediateAnswer(meaning)) return isRefusal(meaning.says) ? null : meaning;
    if ('type' in meaning) {
      const step = this.#bind(meaning, bucket);
      return /^(feed|transaction|session-)/.test(step.type)
        ? null
        : { step: step as ModelStep, form: () => this.#formOf(step) };
    }
    if (meaning.does === 'use') this.#queuedBucket = meaning.bucket;
    if (meaning.does === 'use' || meaning.does === 'unwatch') return { says: 'OK' };
    if (meaning.does === 'scan')
      return {
        step: this.#scan(meaning, bucket),
        form:
          (as) =>
          (...page) =>
            this.#pageForm(as, ...page),
      };
    if (meaning.does !== 'script') return null;
    return {
      step: { type: 'calls', steps: this.#callsOf(meaning, bucket) },
      form: () => expectedFromScript,
    };
  }

  #formOf({ type }: Read | Write): Form {
    if (type === 'random-key') return anyOf;
    return type === 'list-buckets' ? this.#listForm : PLAIN;
  }

  #isRead(meaning: AnyMeaning): boolean {
    if (isImmediateAnswer(meaning)) return false;
    return 'does' in meaning ? meaning.does === 'scan' : isRead(bind(meaning, this.#bucket));
  }

  #isOnceWrite(meaning: AnyMeaning): boolean {
    if (isImmediateAnswer(meaning) || 'does' in meaning) return false;
    const request = bind(meaning, this.#bucket);
    return !isRead(request) && !request.type.startsWith('session-');
  }

  #scan({ cursor, pattern, limit }: Extract<AnyMeaning, { does: 'scan' }>, bucket: string): Read & ModelStep {
    const from = this.#cursors.get(cursor) ?? keyOfCursor(cursor);
    const of = { bucket, from: utf8(from), to: null, ...patternOf(pattern), limit };
    return { type: 'range', answer: 'keys', order: 'ascending', ...of, ...this.#user?.view };
  }

  /** The list may also contain the buckets of other clients. */
  readonly #listForm: Form = (right, actual) => {
    const names = typeof actual === 'string' ? actual.split(' ') : actual;
    if (!Array.isArray(names) || !Array.isArray(right)) return right;
    const isKnown = (name: Answer): boolean => right.includes(name) || this.#isOwn(String(name));
    return sameAnswer(names.filter(isKnown), right) ? actual : right;
  };

  /** Converts the model's page to a SCAN reply, with a cursor in place of the next key. */
  #pageForm(as: Dialect, right: Answer, actual: Answer): Answer {
    const [next, keys] = right as [string | null, Answer];
    const cursor = Array.isArray(actual) ? String(actual[0]) : '';
    if (next === null) return ['0', keys];
    if (as === 'text' || next.length <= SHORT_KEY) return [cursorOf(next), keys];
    const number = BigInt(cursor);
    if (number < REMEMBERED_CURSORS || number >= NARROW_CURSORS) return [`a cursor for ${next}`, keys];
    this.#cursors.set(cursor, next);
    return [cursor, keys];
  }

  #isOwn(bucket: string): boolean {
    return Object.values(this.#buckets).includes(bucket);
  }

  #takeRead(
    { read, terms, form }: Extract<Step, { type: 'read' }>,
    reply: ClientReply,
    window: Window,
  ): string | null {
    const least = terms[0] === 'STALE' ? Number(terms[4]) : null;
    if (read.type === 'feed' && reply.type === 'error')
      return this.#takeRefusal(read.since, reply.text, least ?? window.askedAt);
    let actual = answerOfReply(reply);
    if (terms.includes('REV') && read.type !== 'feed' && reply.type === 'array') {
      const [revision, answer] = (actual ?? []) as Answer[];
      if (typeof revision !== 'number' || revision < Number(least) || revision > window.answeredAt)
        return `was answered ${describeAnswer(actual)}`;
      actual = answer;
    }
    const problem =
      least === null
        ? this.#judge.read(read, actual, window, form)
        : this.#judge.readStale(read, actual, window, form, least);
    if (problem !== null || !Array.isArray(actual)) return problem;
    if (read.type === 'feed') this.#feedEnd = Number(actual[0]);
    else if (read.type === 'range' && read.answer === 'entries') this.#page = String(actual[0] ?? '-');
    else if (read.type === 'range') this.#keepCursor(String(actual[0]));
    return null;
  }

  /** Keeps the cursor for the next SCAN, unless the model does not know at which key it continues. */
  #keepCursor(cursor: string): void {
    if (BigInt(cursor) < REMEMBERED_CURSORS || this.#cursors.has(cursor)) this.#cursor = cursor;
  }

  /**
   * A feed may refuse a `since` that is too old or in the future.
   * @param least A revision that the node is known to have applied.
   */
  #takeRefusal(since: number | null, message: string, least: number): string | null {
    const oldest = Number(/are not kept any more, only those after (\d+):/.exec(message)?.[1] ?? 0);
    this.#oldest = Math.max(this.#oldest, oldest);
    if (since !== null && since < oldest) return null;
    if (since !== null && since > least && message.includes('is in the future')) return null;
    return `was answered '-${message}'`;
  }
}

/** The longest key whose cursor is below 2^53. */
const SHORT_KEY = 6;

function isExecIn(meaning: AnyMeaning): boolean {
  return 'does' in meaning && meaning.does === 'exec';
}

/** A cursor is the byte 1 followed by the key's bytes, read as one decimal number. */
function cursorOf(key: string): string {
  return String(BigInt(`0x01${Buffer.from(key).toString('hex')}`));
}

function keyOfCursor(cursor: string): string {
  return cursor === '0' ? '' : Buffer.from(BigInt(cursor).toString(16).slice(1), 'hex').toString();
}
