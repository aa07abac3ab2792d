/**
 * Says what still waits when a run makes no progress: half-open connections, and commands without an answer.
 *
 * Every run keeps a copy of its traffic, except that between nodes. Only a failure pays for decoding it.
 */
import type { HalfOpen } from '../env/network/link.ts';
import type { NetworkProbe } from '../env/probes.ts';
import { MessageLog } from '../report/message_log.ts';
import { answeredUs, type Command, commandsIn, isHousekeeping } from '../report/page/commands.js';
import { shortLine } from '../report/short_line.ts';
import { US_PER_MS } from './scenario.ts';

export interface Waiting {
  readonly halfOpen: readonly HalfOpen[];
  /** The connections whose dialling side is open. */
  readonly open: ReadonlySet<number>;
  /** The names of all hosts, and what a message calls them. */
  readonly labels: ReadonlyMap<string, string>;
}

const BYTES_MAX = 64 * 1024 * 1024;
/** The memory of one event, apart from its data. */
const EVENT_BYTES = 200;
/** A younger command may simply be on its way. */
const UNANSWERED_MS_MIN = 500;
/** The states of a command's connection, the most suspect first. */
const STATES = ['half-open', 'open', 'closed'] as const;
const LISTED_MAX = 6;
const COMMAND_LENGTH_MAX = 100;

export class Traffic implements NetworkProbe {
  readonly #nowUs: () => number;
  readonly #next: NetworkProbe | null;
  readonly #betweenNodes: RegExp;
  /** Null once the run has had too much traffic. */
  #events: ((log: MessageLog) => void)[] | null = [];
  #bytes = 0;

  /**
   * @param next Gets every event too.
   * @param nodes The names of the nodes' hosts, without their numbers.
   */
  constructor(nowUs: () => number, next: NetworkProbe | null, nodes: readonly string[]) {
    this.#betweenNodes = new RegExp(`^(${nodes.join('|')})\\d+>(${nodes.join('|')})\\d`);
    this.#nowUs = nowUs;
    this.#next = next;
  }

  onSend(connection: number, route: string, bytes: Uint8Array): void {
    this.#next?.onSend(connection, route, bytes);
    if (!this.#keeps(route, bytes.length)) return;
    const [nowUs, copy] = [this.#nowUs(), new Uint8Array(bytes)];
    this.#events?.push((log) => log.onSend(nowUs, connection, route, copy));
  }

  onArrive(connection: number, route: string, byteCount: number, receiver: 'open' | 'closed'): void {
    this.#next?.onArrive(connection, route, byteCount, receiver);
    if (!this.#keeps(route, 0)) return;
    const nowUs = this.#nowUs();
    const fate = receiver === 'open' ? 'arrived' : 'unheard';
    this.#events?.push((log) => log.onArrive(nowUs, connection, route, byteCount, fate));
  }

  onLost(connection: number, route: string, keptBytes: number): void {
    this.#next?.onLost(connection, route, keptBytes);
    if (!this.#keeps(route, 0)) return;
    const nowUs = this.#nowUs();
    this.#events?.push((log) => log.onLost(nowUs, connection, route, keptBytes));
  }

  /** Lines to append to a failure's message. Empty if nothing waits. */
  describe(waiting: Waiting): string {
    const label = (host: string): string => waiting.labels.get(host) ?? host;
    const halfOpen = waiting.halfOpen
      .filter(({ holder, peer }) => !this.#betweenNodes.test(`${holder}>${peer}`))
      .map(
        ({ number, holder, peer }) =>
          `${label(holder)} still holds #${number}, which ${label(peer)} has lost`,
      );
    return (
      section('Half-open connections', halfOpen) + section('Unanswered commands', this.#unanswered(waiting))
    );
  }

  #unanswered({ halfOpen, open, labels }: Waiting): string[] {
    if (this.#events === null) return ['not known, since the run had too much traffic: see --commands'];
    const [hosts, names] = [[...labels.keys()], [...labels.values()]];
    const log = new MessageLog((host) => hosts.indexOf(host));
    try {
      for (const event of this.#events) event(log);
    } catch {
      // Bytes that only begin like the driver's must not hide the failure.
      return ['not known, since some traffic could not be decoded'];
    }
    const nowUs = this.#nowUs();
    const stateOf = ({ request: { connection } }: Command): (typeof STATES)[number] =>
      halfOpen.some(({ number }) => number === connection)
        ? 'half-open'
        : open.has(connection)
          ? 'open'
          : 'closed';
    const commands = commandsIn(log.finish(nowUs));
    const keyOf = ({ request, text }: Command): string => `${request.from} ${text}`;
    const latest = new Map(commands.map((one) => [keyOf(one), one]));
    // Client libraries repeat the commands of a closed connection. Only one that was never sent again can be missed.
    const matters = (one: Command): boolean =>
      stateOf(one) !== 'closed' || (latest.get(keyOf(one)) === one && !isHousekeeping(one));
    return commands
      .filter((one) => answeredUs(one) > nowUs && one.request.sentUs <= nowUs - UNANSWERED_MS_MIN * US_PER_MS)
      .filter(matters)
      .sort((a, b) => STATES.indexOf(stateOf(a)) - STATES.indexOf(stateOf(b)))
      .map((command) => {
        const { from, to, sentUs, connection } = command.request;
        const sent = `${names[from]} to ${from === to ? 'localhost' : names[to]} at ${(sentUs / US_PER_MS).toFixed(1)} ms`;
        return `${sent}, on #${connection} (${stateOf(command)}): ${shortLine(command.text, COMMAND_LENGTH_MAX)}`;
      });
  }

  #keeps(route: string, bytes: number): boolean {
    if (this.#events === null || this.#betweenNodes.test(route)) return false;
    this.#bytes += EVENT_BYTES + bytes;
    if (this.#bytes > BYTES_MAX) this.#events = null;
    return this.#events !== null;
  }
}

function section(title: string, lines: readonly string[]): string {
  if (lines.length === 0) return '';
  const more = lines.length > LISTED_MAX ? [`and ${lines.length - LISTED_MAX} more`] : [];
  return `\n${title}:${[...lines.slice(0, LISTED_MAX), ...more].map((line) => `\n  ${line}`).join('')}`;
}
