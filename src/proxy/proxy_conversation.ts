/** Decides for each command of a client whether the proxy answers it or a node does, and follows what changes the connection. */

import { replyToInvalid } from '../protocol/arguments.ts';
import type { ClientCommand } from '../protocol/command.ts';
import { errorReply, OK, type Reply } from '../protocol/reply.ts';
import { breaksIfRefused, DISCARD_WITHOUT_MULTI } from '../server/connection/multi.ts';
import { replyWhileSubscribed } from '../server/connection/subscribed_mode.ts';
import { TRACKING_HANDLERS } from '../server/features/tracking/tracking_commands.ts';
import { NO_SCRIPT } from '../server/frontends/conversation/binder.ts';
import type { Relayed } from '../wire/envelopedb_pb.ts';
import { CommandInput, type Parsed } from './command_input.ts';
import { isOwn } from './own_commands.ts';
import { isError } from './proxy_batch.ts';
import type { ProxyClient } from './proxy_client.ts';
import type { ProxyParts } from './proxy_parts.ts';
import { StandaloneDisguise } from './standalone_disguise.ts';
import { TransactionBlock } from './transaction_block.ts';
import { Unit } from './unit.ts';

const BEFORE_LOGIN = /^(auth|hello|quit|reset)$/;

export class ProxyConversation {
  readonly #client: ProxyClient;
  readonly #proxy: ProxyParts;
  readonly #block: TransactionBlock;
  readonly #disguise = new StandaloneDisguise();

  constructor(client: ProxyClient, proxy: ProxyParts) {
    this.#client = client;
    this.#proxy = proxy;
    this.#block = new TransactionBlock(proxy.limits, () => {
      const input = new CommandInput(proxy.limits, proxy.commands);
      input.parser.bucket = client.parser.bucket;
      return input;
    });
  }

  get heldBytes(): number {
    return this.#block.heldBytes;
  }

  /** Between MULTI and EXEC. */
  get isQueueing(): boolean {
    return this.#block.isOpen;
  }

  /** The command needs a login first, or `own_commands.ts` executes it. Both wait for the replies to earlier commands. */
  mustWait(parsed: Parsed): boolean {
    const { command } = parsed;
    if (command.verb === 'reset' || this.needsLogin(parsed)) return true;
    return isOwn(command) && !isCaching(command) && !this.#block.isOpen && this.#replyInMode(parsed) === null;
  }

  needsLogin({ command, found }: Parsed): boolean {
    return this.#client.login === null && command.verb !== 'invalid' && !BEFORE_LOGIN.test(found?.name ?? '');
  }

  /** Returns what a node is to execute, or the reply. */
  take(parsed: Parsed): Unit | Reply {
    const { command, found } = parsed;
    const block = this.#block;
    this.#client.lastCommand = found?.name ?? this.#client.lastCommand;
    if (command.verb === 'invalid') return this.refuse(parsed, replyToInvalid(command));
    const inMode = this.#replyInMode(parsed);
    if (inMode !== null) return inMode;
    switch (command.verb) {
      case 'quit':
        return OK;
      case 'multi':
        return block.open(parsed);
      case 'exec':
        return this.#withLevel(block.exec(parsed));
      case 'discard':
        if (!block.isOpen) return DISCARD_WITHOUT_MULTI;
        block.end();
        return OK;
    }
    const source = this.#sourceOf(parsed);
    if (command.verb === 'evalsha' && source === null) return this.refuse(parsed, NO_SCRIPT);
    if (block.isOpen && isOwn(command))
      return this.refuse(parsed, errorReply(`'${found?.name}' does not work inside MULTI through the proxy`));
    if (block.isOpen) return block.add(parsed, source);
    const disguised = this.#disguise.replyTo(command, this.#client.libraryName);
    if (disguised !== null) return disguised;
    if (command.verb === 'say') return command.reply;
    if (isCaching(command)) return TRACKING_HANDLERS['client|caching'](command.args, this.#client);
    if (command.verb !== 'unwatch')
      return this.#withLevel(new Unit([parsed], source === null ? undefined : [source]));
    block.end();
    return OK;
  }

  refuse({ command }: Parsed, reply: Reply): Reply {
    if (command.verb === 'exec') this.#block.end();
    else if (breaksIfRefused(command, this.#block)) this.#block.refuse();
    return reply;
  }

  reset(): Reply {
    this.#block.end();
    this.#client.reset();
    return { type: 'simple', text: 'RESET' };
  }

  /** Tracks the keys of a unit that has joined the batch. */
  onSending({ commands, last }: Unit): void {
    const { tracker, readsStale } = this.#client;
    if (tracker === null) return;
    for (const parsed of commands) {
      const { command } = parsed;
      const request = 'request' in command ? command.request : null;
      tracker.onCommand(command, request, parsed !== last, readsStale ? 'stale' : 'as-asked');
    }
  }

  /** A node has answered some units, and names the keys of their scripts. */
  onRelayed({ touched }: Relayed): void {
    if (touched !== undefined) this.#client.tracker?.onScript(touched);
  }

  /** The proxy has answered a command itself, which may end the effect of CLIENT CACHING. */
  onOwnReply({ command }: Parsed): void {
    this.#client.tracker?.onCommand(command, null, this.#block.isOpen);
  }

  /** A node has answered a unit that may have changed the connection. */
  onAnswered(unit: Unit, { bucket, watched, arrival }: Relayed): void {
    const client = this.#client;
    if (arrival !== '') client.arrival = arrival;
    if (bucket !== '') client.parser.bucket = bucket;
    if (isError(unit.reply)) {
      this.onFailed(unit);
      return;
    }
    this.#block.watch(watched);
    for (const { command, bytes } of unit.commands) {
      if (command.verb === 'errors') client.setSetting('errors', command.form === 'codes' ? bytes : null);
      else if (command.verb === 'consistency' && command.readLevel !== null) {
        client.setSetting('consistency', command.readLevel.consistency === 'linearizable' ? null : bytes);
        client.readsStale = command.readLevel.consistency === 'stale';
      } else if (command.verb === 'task' && command.name === 'script|load')
        this.#proxy.scripts.load(command.args[0]);
    }
  }

  onFailed({ last }: Unit): void {
    if (last.command.verb === 'watch') this.#block.refuse();
  }

  #replyInMode({ command, found }: Parsed): Reply | null {
    const { isSubscribed, protocol } = this.#client;
    return protocol === 2 && isSubscribed ? replyWhileSubscribed(command, found?.name ?? '') : null;
  }

  /** The cache's own copy of the command's script, or null. */
  #sourceOf({ command }: Parsed): Uint8Array | null {
    const { scripts } = this.#proxy;
    if (command.verb === 'evalsha') return scripts.find(command.request.source);
    return command.verb === 'eval' ? scripts.keep(command.request.source) : null;
  }

  /** A read at a level of its own must not become part of a transaction. */
  #withLevel(unit: Unit | Reply): Unit | Reply {
    if (unit instanceof Unit && this.#client.hasReadLevel && !unit.mayWrite) unit.isPlain = false;
    return unit;
  }
}

/** Libraries send it before each read, so it does not wait for earlier replies. */
function isCaching(command: ClientCommand): command is ClientCommand & { verb: 'node' } {
  return command.verb === 'node' && command.name === 'client|caching';
}
