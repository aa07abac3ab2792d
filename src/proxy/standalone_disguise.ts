/**
 * StackExchange.Redis sends CLUSTER NODES whenever it connects. Unless CONFIG GET has shown it several databases, it takes an
 * answer for a cluster, and then connects to the nodes themselves. So it gets the error of a standalone Redis, while people and
 * other programs still get the list.
 */
import { isWord } from '../protocol/arguments.ts';
import type { ClientCommand } from '../protocol/command.ts';
import { errorReply, type Reply } from '../protocol/reply.ts';

const NO_CLUSTER = errorReply('This instance has cluster support disabled');

export class StandaloneDisguise {
  /** How far the connection has followed the library's handshake. Versions before 2.7 do not give their name. */
  #step: 'none' | 'asked-databases' | 'asked-server' = 'none';

  /** Call it with each command. Returns the reply that replaces a node's, or null. */
  replyTo(command: ClientCommand, libraryName: string): Reply | null {
    const step = this.#step;
    if (step === 'asked-server') this.#step = 'none';
    if (command.verb !== 'node' && command.verb !== 'task') return null;
    const { name, args } = command;
    const asks = (word: string): boolean => args.length === 1 && isWord(args[0], word);
    if (name === 'config|get' && asks('DATABASES')) this.#step = 'asked-databases';
    else if (name === 'info' && asks('SERVER') && step === 'asked-databases') this.#step = 'asked-server';
    const isLibrary = step === 'asked-server' || libraryName.startsWith('SE.Redis');
    return name === 'cluster|nodes' && isLibrary ? NO_CLUSTER : null;
  }
}
