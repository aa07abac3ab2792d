/**
 * MONITOR: sends the commands that this node accepts to the connections that ask for them.
 *
 * A parsed command no longer has its words. So while somebody monitors, the parsers report them here, and they are kept until the
 * command has passed its user's rights. Otherwise a command costs two tests of `isOn`.
 */

import type { Rights } from '../../../access/rights.ts';
import { utf8 } from '../../../codec/bytes.ts';
import type { Clock } from '../../../io/clock.ts';
import type { Logger } from '../../../io/logger.ts';
import { footprintOf } from '../../../kv/operations/footprint.ts';
import type { Request } from '../../../kv/requests/request.ts';
import type { ClientCommand, FoundCommand, ProtocolLimits, WordTap } from '../../../protocol/command.ts';
import { codedReply, errorReply, OK, type Reply } from '../../../protocol/reply.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { ClientSession } from '../../connection/client_session.ts';
import { monitorLine, quoteCommand, quoteOutline } from './monitor_line.ts';

interface Monitor {
  readonly outlet: ClientSession;
  /** The table row of MONITOR, and the rights that last allowed it. */
  readonly used: readonly FoundCommand[];
  rights: Rights | null;
}

interface Seams {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly limits?: ProtocolLimits;
}

const UNREAD_BYTES_MAX = 8 * 1024 * 1024;
const MONITOR: ClientCommand = { verb: 'task', name: 'monitor', args: [] };
const ALL_CHANNELS = [utf8('*')];

export class Monitors implements WordTap {
  isOn = false;
  readonly #monitors = new Map<ClientState, Monitor>();
  /** The quoted words of each parsed command, under its own list of table rows. */
  readonly #words = new WeakMap<readonly FoundCommand[], string>();
  readonly #seams: Seams;
  readonly #onPushed: (outlet: ClientSession) => void;
  #pending = '';

  constructor(seams: Seams, onPushed: (outlet: ClientSession) => void) {
    this.#seams = seams;
    this.#onPushed = onPushed;
  }

  add(client: ClientState, outlet: ClientSession | undefined): Reply {
    const { rights, parser } = client;
    if (outlet?.push === undefined) return errorReply('MONITOR needs a connection of its own to a node');
    if (!mayMonitor(rights, parser.used))
      return codedReply('NOPERM', 'MONITOR needs permission to read all keys, buckets and channels');
    this.#monitors.set(client, { outlet, used: parser.used, rights });
    this.isOn = true;
    return OK;
  }

  has(client: ClientState): boolean {
    return this.#monitors.has(client);
  }

  remove(client: ClientState): void {
    if (this.isOn && this.#monitors.delete(client)) this.isOn = this.#monitors.size > 0;
  }

  onWords(used: readonly FoundCommand[], found: FoundCommand, args: readonly Uint8Array[]): void {
    // The words of a nested command are part of the outer one's.
    if (used.length === 0) this.#words.set(used, quoteCommand(found, args));
  }

  /** As in Redis, administrative commands are left out. Some of them carry passwords. */
  onCommand(client: ClientState, command: ClientCommand): void {
    const { used, bucket: current } = client.parser;
    if (used.length === 0 || used.some(({ categories }) => categories.includes('admin'))) return;
    // This one needs no login, and so is not among them, but carries secrets too.
    if (used[0].name === 'succession') return;
    // A proxy repeats its client's settings with each call.
    if (client.isRelaying && (command.verb === 'errors' || command.verb === 'consistency')) return;
    const { clock, limits } = this.#seams;
    const bucket = ('request' in command ? bucketOf(command.request) : undefined) ?? current;
    const words = this.#words.get(used) ?? quoteOutline(command, used);
    if (this.#pending === '') clock.later(this.#flush);
    this.#pending += monitorLine(clock.wallMs(), bucket, client.connection.remote, words, limits?.databases);
  }

  readonly #flush = (): void => {
    const bytes = utf8(this.#pending);
    this.#pending = '';
    for (const [client, monitor] of this.#monitors) {
      const { outlet, used } = monitor;
      if (client.rights !== monitor.rights && !mayMonitor(client.rights, used))
        this.#close(client, outlet, 'rights');
      else if ((outlet.push?.(bytes) ?? 0) > UNREAD_BYTES_MAX + bytes.length)
        this.#close(client, outlet, 'slow');
      else this.#onPushed(outlet);
      monitor.rights = client.rights;
    }
  };

  #close(client: ClientState, outlet: ClientSession, why: 'slow' | 'rights'): void {
    this.#seams.logger.log('warn', 'monitor-closed', { remote: client.connection.remote, why });
    this.remove(client);
    outlet.evict();
  }
}

/** A driver names the bucket in each call, and not for its connection. */
function bucketOf(request: Request): string | undefined {
  if ('bucket' in request) return request.bucket;
  const footprint = footprintOf(request);
  return footprint === 'all' ? undefined : footprint[0]?.bucket;
}

/** A monitor sees the keys, values and messages of all users. */
function mayMonitor(rights: Rights | null, used: readonly FoundCommand[]): boolean {
  return (
    rights?.seesAll === true && (rights.check(MONITOR, used) ?? rights.checkPatterns(ALL_CHANNELS)) === null
  );
}
