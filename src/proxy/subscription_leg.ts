/** A client's subscriptions at one node. A leg never moves or recovers: if anything fails, it ends, and another takes its place. */

import { type Address, parseAddresses } from '../base/address.ts';
import { Queue } from '../base/queue.ts';
import { RETIRED_MESSAGE } from '../base/retirement.ts';
import { hasCode } from '../client/driver/driver_error.ts';
import type { Call } from '../client/driver/engine/call.ts';
import type { Engine } from '../client/driver/engine/engine.ts';
import type { Fields } from '../client/driver/engine/requests.ts';
import { fromUtf8 } from '../codec/bytes.ts';
import type { Published, Relayed } from '../wire/envelopedb_pb.ts';

export interface LegOptions {
  readonly engine: Engine;
  readonly nodeId: number;
  readonly isStandby: boolean;
  readonly timeoutMs: number;
  readonly onMessage: (message: Published) => void;
  /** All commands so far are answered. */
  readonly onIdle: () => void;
  /** Called at most once, and not after `end`. */
  readonly onLost: () => void;
  /**
   * The cluster has retired, and this leg has had all its messages. The node holds its other clients back while the leg lasts.
   * Without this function, the leg is lost when the cluster retires.
   */
  readonly onMoved?: (successor: readonly Address[]) => void;
}

interface Command {
  readonly relay: Fields<'relay'>;
  readonly done: (answer: Relayed) => void;
}

/** A relay without commands makes the node catch up, and has no reply. */
const NO_COMMANDS = new Uint8Array(0);
/** An election may take longer than a node waits for a leader. */
const CATCH_UP_ATTEMPTS = 3;

export class SubscriptionLeg {
  readonly nodeId: number;
  readonly isStandby: boolean;
  readonly #options: LegOptions;
  readonly #commands = new Queue<Command>();
  #stream: Call<'listen'> | null = null;
  #call: Call<'relay'> | null = null;
  #state: 'opening' | 'open' | 'ended' = 'opening';

  constructor(options: LegOptions) {
    this.nodeId = options.nodeId;
    this.isStandby = options.isStandby;
    this.#options = options;
  }

  get isIdle(): boolean {
    return this.#state === 'open' && this.#commands.size === 0;
  }

  start(): void {
    const { engine, nodeId, isStandby, timeoutMs, onMoved } = this.#options;
    const body = { case: 'listen', value: { standby: isStandby, follows: onMoved !== undefined } } as const;
    const stream = engine.call(
      body,
      { timeoutMs },
      (outcome) => {
        if (!outcome.ok) this.#lose();
        else if (this.#state === 'open') this.#onPublished(outcome.value);
        else {
          this.#state = 'open';
          this.#stream?.restartTimeout(Number.POSITIVE_INFINITY);
          this.#sendNext();
        }
      },
      nodeId,
    );
    this.#stream = stream;
  }

  /** The commands are executed one after the other. */
  add(relay: Fields<'relay'>, done: (reply: Uint8Array) => void): void {
    this.#push({ relay, done: ({ replies }) => done(replies[0]) });
  }

  /**
   * Waits for the keyspace events that are committed by now, and for the messages up to an anchor. The answer has the status
   * `TIMED_OUT`, or a new anchor, which names the last message of each node that this one reaches.
   */
  catchUp(anchor: readonly Uint8Array[] = [], done: Command['done'] = () => {}): void {
    this.#push({ relay: { input: NO_COMMANDS, anchor: anchor.map((item) => item.slice()) }, done });
  }

  end(): void {
    this.#state = 'ended';
    this.#stream?.cancel();
    this.#call?.cancel();
  }

  #onPublished(message: Published): void {
    const { onMessage, onMoved } = this.#options;
    const successor = message.scope === 'moved' ? parseAddresses(fromUtf8(message.name)) : null;
    if (successor === null) onMessage(message);
    else if (successor.ok) onMoved?.(successor.value);
    else this.#lose();
  }

  #push(command: Command): void {
    this.#commands.push(command);
    if (this.#state === 'open' && this.#commands.size === 1) this.#sendNext();
  }

  #sendNext(attempt = 1): void {
    const { engine, nodeId, timeoutMs, onIdle, onMoved } = this.#options;
    const command = this.#commands.first;
    if (command === null) {
      onIdle();
      return;
    }
    const isCatchUp = command.relay.input === NO_COMMANDS;
    this.#call = engine.call(
      { case: 'relay', value: command.relay },
      // A node that lags must be given up before the client's command is.
      { timeoutMs: isCatchUp ? timeoutMs / 2 : timeoutMs, onlyReads: true },
      (outcome) => {
        // The leg keeps its subscriptions until the move, and the command is executed at the successor.
        if (!outcome.ok && onMoved !== undefined && RETIRED_MESSAGE.test(outcome.error.message)) return;
        if (!outcome.ok && isCatchUp && hasCode(outcome.error, 'UNAVAILABLE') && attempt < CATCH_UP_ATTEMPTS)
          this.#sendNext(attempt + 1);
        else if (!outcome.ok || (outcome.value.replies.length === 0 && !isCatchUp)) this.#lose();
        else {
          command.done(outcome.value);
          this.#commands.shift();
          if (this.#state === 'open') this.#sendNext();
        }
      },
      nodeId,
    );
  }

  #lose(): void {
    if (this.#state === 'ended') return;
    this.end();
    this.#options.onLost();
  }
}
