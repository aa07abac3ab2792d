/** A client's connections, one to each node. It sends commands, and tells the checker what they did. */
import { type ClientReply, ReplyReader } from '../../src/client/reply_reader.ts';
import { concatBytes, fromUtf8, utf8 } from '../../src/codec/bytes.ts';
import type { Connection, Network } from '../../src/io/network.ts';
import type { Operation } from '../check/history.ts';
import { isRefused } from '../world/clients/refusals.ts';
import type { World } from '../world/world.ts';
import type { Checker } from './checker.ts';
import { changesConnection, keysAtRisk } from './command_effects.ts';

/** `unreachable`: the command was never sent. `lost`: it may have been executed. */
export type Ending = ClientReply | { readonly type: 'unreachable' | 'lost' };

interface Request {
  readonly operation: Operation | null;
  readonly done: (ending: Ending) => void;
}

interface Line {
  readonly connection: Connection;
  readonly waiting: Request[];
  isOpen: boolean;
  /** False after a command such as USE or MULTI, which changes what GET and SET mean. */
  isPlain: boolean;
}

export interface CallerOptions {
  readonly world: World;
  readonly checker: Checker;
  readonly client: number;
  /** A connection is closed if a reply takes longer. */
  readonly patienceMs: number;
  /** Receives replies to no request, such as published messages. */
  readonly onPush?: (node: number, reply: ClientReply) => void;
}

export class Caller {
  readonly #options: CallerOptions;
  readonly #network: Network;
  readonly #lines = new Map<number, Line>();

  constructor(options: CallerOptions) {
    this.#options = options;
    this.#network = options.world.attachOutside(`client${options.client}`);
  }

  call(node: number, words: readonly Uint8Array[], done: (ending: Ending) => void): void {
    const { world, patienceMs } = this.#options;
    const line = this.#lines.get(node) ?? this.#connect(node);
    const request = { operation: this.#invoke(line, words.map(fromUtf8)), done };
    line.waiting.push(request);
    const bulks = words.flatMap((word) => [utf8(`$${word.length}\r\n`), word, utf8('\r\n')]);
    line.connection.write(concatBytes([utf8(`*${words.length}\r\n`), ...bulks]));
    world.scheduler.after(patienceMs * 1000, () => {
      if (line.waiting.includes(request)) this.#close(node, line);
    });
  }

  #invoke(line: Line, words: readonly string[]): Operation | null {
    const { world, checker, client } = this.#options;
    const { nowUs } = world.scheduler;
    const [name, key, value] = words;
    const verb = name.toUpperCase();
    // Different keys that are not UTF-8 would look alike.
    if (line.isPlain && words.length > 1 && !key.includes('\ufffd')) {
      if (verb === 'GET' && words.length === 2) return checker.invoke(client, 'get', key, null, nowUs);
      if (verb === 'DEL' && words.length === 2) return checker.invoke(client, 'delete', key, null, nowUs);
      if (verb === 'SET' && words.length === 3) return checker.invoke(client, 'set', key, value, nowUs);
    }
    if (changesConnection(words)) line.isPlain = false;
    checker.stopChecking(keysAtRisk(words), nowUs);
    return null;
  }

  #connect(node: number): Line {
    const reader = new ReplyReader();
    const close = (): void => this.#close(node, line);
    const next = (): ClientReply | null => {
      try {
        return reader.next();
      } catch {
        // The reader does not know the pushed messages of RESP3, which follow HELLO 3 and SUBSCRIBE.
        close();
        return null;
      }
    };
    const connection = this.#network.connect(this.#options.world.addresses[node - 1], {
      onOpen: () => {
        line.isOpen = true;
      },
      onData: (bytes) => {
        reader.push(bytes);
        for (let reply = next(); reply !== null; reply = next()) {
          const request = line.waiting.shift();
          if (request === undefined) this.#options.onPush?.(node, reply);
          else this.#end(request, reply);
        }
      },
      onEnd: close,
      onClose: close,
    });
    const line: Line = { connection, waiting: [], isOpen: false, isPlain: true };
    this.#lines.set(node, line);
    return line;
  }

  #close(node: number, line: Line): void {
    if (this.#lines.get(node) !== line) return;
    this.#lines.delete(node);
    line.connection.destroy();
    for (const request of line.waiting.splice(0))
      this.#end(request, { type: line.isOpen ? 'lost' : 'unreachable' });
  }

  #end({ operation, done }: Request, ending: Ending): void {
    const { world, checker } = this.#options;
    if (operation !== null) {
      if (ending.type === 'unreachable' || (ending.type === 'error' && isRefused(ending.text))) {
        checker.refused(operation);
      } else if (ending.type === 'lost' || ending.type === 'error') checker.history.unknown(operation);
      else {
        const value = ending.type === 'bulk' ? ending.value : null;
        checker.ok(operation, value === null ? null : fromUtf8(value), world.scheduler.nowUs);
      }
    }
    done(ending);
  }
}
