/**
 * Takes commands from their bytes to the bytes of their replies, with a node's own parser, rights, queue and writers. It stands for
 * `Conversation`, which needs a whole node.
 */
import { Rights } from '../../../src/access/rights.ts';
import { applyRules, DEFAULT_USER } from '../../../src/access/user.ts';
import { isAdministration, isPoint, isStep, isWrite } from '../../../src/kv/operations/operation.ts';
import { inPiecesIfLong } from '../../../src/kv/reads/long_answer.ts';
import { type Request as Asked, isEvaluated } from '../../../src/kv/requests/request.ts';
import type { Result } from '../../../src/kv/requests/result.ts';
import { answer } from '../../../src/protocol/answer.ts';
import { replyToInvalid } from '../../../src/protocol/arguments.ts';
import { ClientParser } from '../../../src/protocol/client_parser.ts';
import { type AnswerForm, ask, type ClientCommand, formOf } from '../../../src/protocol/command.ts';
import { type Reply as Answer, codedReply, errorReply, NO_LIST, OK } from '../../../src/protocol/reply.ts';
import { isShort } from '../../../src/protocol/reply_parts.ts';
import type { FurtherRows } from '../../../src/protocol/scan_cursor.ts';
import { type ReplyStyle, styledReply } from '../../../src/protocol/styled_reply.ts';
import { takeCursors, withCursors } from '../../../src/script/script_cursors.ts';
import { COMMAND_TABLE } from '../../../src/server/features/command_table.ts';
import { withSeeds } from '../../../src/server/frontends/conversation/binder.ts';
import { TransactionQueue } from '../../../src/server/frontends/conversation/transaction_queue.ts';
import { type LongAnswerRest, LongList } from '../../../src/server/frontends/resp/long_list.ts';
import { LongReply } from '../../../src/server/frontends/resp/long_reply.ts';
import { type Received, RespReader } from '../explore/run/resp_reader.ts';
import { ErrorReply, type Reply, textOf } from '../model/reply.ts';
import { type Request, sourceOfDigest } from '../model/request.ts';
import type { Words } from '../model/syntax.ts';
import { encode } from '../world/audit/wire.ts';
import type { Host, Task } from './host.ts';
import { inFormOf } from './old_requests.ts';
import type { Manner } from './steps.ts';

/** What became of a request's commands. */
export interface Outcome {
  /** The first error, or else the reply to the last command. */
  readonly received: Received;
  /** Null if the state machine was not asked. */
  readonly result: Result | null;
  readonly isWrite: boolean;
}

/** A parsed request that the host must execute, and the function that turns its result into the reply. */
interface Call {
  readonly request: Asked;
  readonly replyTo: (result: Result) => Answer;
}

const RESP2: ReplyStyle = { protocol: 2, usesCodes: false };
const RESP3: ReplyStyle = { protocol: 3, usesCodes: false };
const CUT_SHORT: Received = {
  reply: new ErrorReply('CORRUPTION the reply is cut short'),
  type: '-',
  needsResp3: false,
};
const ALL_RIGHTS = rightsOf(DEFAULT_USER, ['~*']);

export class Connection {
  /** Without the rows that the node holds, a cursor runs its aggregation again. */
  usesHeldRows = true;
  readonly #host: Host;
  readonly #rights = new WeakMap<Words, Rights>();
  #parser: ClientParser;
  #queue: TransactionQueue;

  constructor(host: Host) {
    this.#host = host;
    this.#parser = new ClientParser(host.limits, COMMAND_TABLE);
    this.#queue = new TransactionQueue(host.limits);
  }

  /** Sends one command as it is. */
  *ask(database: number, words: Words): Task<Reply> {
    const outcome = yield* this.send([words], { database, action: words }, {});
    if (outcome === null) throw new Error(`${words[0]} needs a node`);
    return outcome.received.reply;
  }

  /** Returns null if only a node can answer one of the commands. */
  *send(commands: readonly Words[], request: Request, manner: Manner): Task<Outcome | null> {
    const call = this.#takeAll(commands, request, manner);
    if (call === null) return null;
    const style = manner.isResp3 ? RESP3 : RESP2;
    if (!('replyTo' in call))
      return { received: yield* this.#write(call, null, style), result: null, isWrite: false };
    const [host, asked] = [this.#host, call.request];
    if (isAdministration(asked)) return null;
    const divided = manner.isDivided && isPoint(asked) ? yield* host.divide(asked, manner) : null;
    let result: Result;
    if (divided !== null) result = divided;
    else if (isEvaluated(asked))
      result = takeCursors(asked, yield* host.evaluate(asked, manner), host.cursors);
    else result = yield* isWrite(asked) ? host.write(asked, manner) : host.read(asked);
    return {
      received: yield* this.#write(call.replyTo(result), result, style),
      result,
      isWrite: isWrite(asked),
    };
  }

  #takeAll(
    commands: readonly Words[],
    { database, rules, isText }: Request,
    manner: Manner,
  ): Call | Answer | null {
    const rights = rules
      ? this.#rights.getOrInsertComputed(rules, () => rightsOf('user', rules))
      : ALL_RIGHTS;
    const parser = this.#parser;
    parser.bucket = `db${database}`;
    parser.push(
      plainBytesOf(isText ? commands.map((words) => `${words.join(' ')}\r\n`).join('') : encode(commands)),
    );
    let taken: Call | Answer | null = OK;
    for (const _words of commands) {
      const command = parser.next();
      if (command === null) throw new Error('the parser waits for more bytes');
      taken = this.#take(command, rights, manner);
      if (taken !== null && !('type' in taken && taken.type === 'error')) continue;
      // The model's requests end with their MULTI.
      if (this.#queue.isOpen) this.#queue = new TransactionQueue(this.#host.limits);
      this.#parser = new ClientParser(this.#host.limits, COMMAND_TABLE);
      break;
    }
    return taken;
  }

  #take(command: ClientCommand, rights: Rights, manner: Manner): Call | Answer | null {
    const [queue, { used, dialect, bucket }] = [this.#queue, this.#parser];
    if (command.verb === 'invalid') return replyToInvalid(command);
    if (rights.check(command, used) !== null) return codedReply('NOPERM', 'denied');
    if (command.verb === 'multi') return queue.open(bucket);
    const [{ cursors }, { name: user }] = [this.#host, rights.user];
    const replyIn = (form: AnswerForm, result: Result): Answer =>
      answer(dialect, form, result, (key, rows?: FurtherRows) =>
        rows === undefined ? cursors.remember(key, user) : cursors.rememberWithRows(key, user, rows),
      );
    if (
      command.verb === 'unwatch' ||
      (queue.isOpen && (command.verb === 'discard' || command.verb === 'exec'))
    ) {
      this.#queue = new TransactionQueue(this.#host.limits);
      if (command.verb !== 'exec') return OK;
      const write = queue.requestFor(rights);
      return {
        request:
          command.once && write.type === 'transaction'
            ? { type: 'session-write', ...command.once, write }
            : write,
        replyTo: (result) => replyToExec(queue, result, replyIn),
      };
    }
    if (command.verb === 'say') return queue.isOpen ? queue.add(command, used) : command.reply;
    if (command.verb === 'watch')
      return {
        request: command.request,
        replyTo: (result) =>
          result.type === 'list' ? queue.watch(command.request, result.items) : replyIn('plain', result),
      };
    const held =
      command.verb === 'scan-on' && this.usesHeldRows && command.resume?.(cursors.open(command.cursor, user));
    if (held) return held;
    const request = this.#bind(command, user, manner);
    if (request === null) return null;
    const form = formOf(command);
    if (!queue.isOpen)
      return {
        request: inPiecesIfLong(rights.restrict(request)),
        replyTo: (result) => replyIn(form, result),
      };
    if (!isStep(request)) return errorReply('not allowed in a transaction');
    return queue.add(ask(request, form === 'deleted' ? 'plain' : form), used);
  }

  #bind(command: ClientCommand, user: string, { seed = 0 }: Manner): Asked | null {
    const { cursors } = this.#host;
    switch (command.verb) {
      case 'ask':
        return inFormOf(this.#host.peerRevision, withSeeds(command.request, { below: () => seed }));
      case 'eval':
        return withCursors(command.request, user, cursors);
      case 'evalsha':
        return {
          ...command.request,
          user,
          source: plainBytesOf(sourceOfDigest(textOf(command.request.source))),
        };
      case 'scan-on': {
        const from = cursors.find(command.cursor, user);
        return from && { ...command.request, from };
      }
      default:
        return null;
    }
  }

  /** Follows `src/server/frontends/resp/responder.ts`, and reads the bytes as a client does. */
  *#write(answered: Answer, result: Result | null, style: ReplyStyle): Task<Received> {
    const reader = new RespReader();
    const long = isShort(answered) ? null : new LongReply(answered, style, result);
    reader.push(long?.head() ?? styledReply(answered, style, 'unsafe'));
    const rest: LongAnswerRest | null = result?.type === 'pieces' ? this.#piecesOf(result, style) : long;
    while (rest?.isDone === false) {
      let piece = undefined as Uint8Array | null | undefined;
      rest.next((bytes) => {
        piece = bytes;
      });
      if (piece === undefined) yield () => piece !== undefined;
      if (piece) reader.push(piece);
      else break;
    }
    rest?.close();
    const received = reader.next();
    if (received === null) return CUT_SHORT;
    if (reader.isMidReply) throw new Error('bytes follow the reply');
    if (received.needsResp3 && style.protocol === 2) throw new Error('a reply in RESP2 has a type of RESP3');
    return received;
  }

  #piecesOf(result: Extract<Result, { type: 'pieces' }>, { protocol }: ReplyStyle): LongList {
    const { answers } = this.#host;
    return new LongList(result, protocol, {
      fetch: ({ id }, number, bytes, _patience, take) => answers.read(id, number, bytes, take),
      touch: ({ id }) => answers.touch(id),
      close: ({ id }) => answers.close(id),
    });
  }
}

function replyToExec(
  { queued }: TransactionQueue,
  result: Result,
  replyIn: (form: AnswerForm, result: Result) => Answer,
): Answer {
  if (result.type !== 'transaction') return replyIn('plain', result);
  if (result.branch === 'failure') return NO_LIST;
  let next = 0;
  const items = queued.map(({ command }) =>
    command.verb === 'say' ? command.reply : replyIn(formOf(command), result.results[next++]),
  );
  return { type: 'array', items };
}

function rightsOf(name: string, rules: Words): Rights {
  return new Rights(applyRules(name, ['on', 'nopass', 'allchannels', '+@all', ...rules]));
}

/** No `Buffer`, whose `slice` would not copy. */
function plainBytesOf(text: string): Uint8Array {
  const { buffer, byteOffset, length } = Buffer.from(text, 'latin1');
  return new Uint8Array(buffer, byteOffset, length);
}
