/**
 * A simulated client that sends every command of `sim/spec`, in either protocol and as various users, and checks each reply exactly (`judge.ts`).
 * It sends one batch at a time, to buckets of its own. If the outcome of a batch is unknown, it moves to new buckets.
 *
 * Batches are drawn at random or replayed from a scenario.
 */
import { type ClientReply, ReplyReader } from '../../../src/client/reply_reader.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import type { Clock, Timer } from '../../../src/io/clock.ts';
import type { Address, Connection, Network } from '../../../src/io/network.ts';
import type { SimRandom } from '../../env/random.ts';
import { answerOfReply } from '../../spec/answer.ts';
import { marksOf } from '../../spec/outcomes.ts';
import { isAboutADisk, isBlocked, isRefused, isUnknown } from '../clients/refusals.ts';
import type { Batch } from '../clients/workload.ts';
import { drawBatch } from './batch.ts';
import { ownBuckets } from './buckets.ts';
import { Conversation, type Sent } from './conversation.ts';
import type { EntryLog } from './entry_log.ts';
import { Judge } from './judge.ts';
import { isLoginCommand } from './login.ts';
import { write } from './writing.ts';

/** Commands as drawn, with their placeholders not yet filled in. */
type SentBatch = Batch<Sent>;

export interface ExplorerOptions {
  /** The explorer's number, from 1. */
  readonly id: number;
  /** The explorer's number among all clients. Saved scenarios refer to it by this number. */
  readonly client: number;
  readonly addresses: readonly Address[];
  readonly network: Network;
  readonly clock: Clock;
  readonly random: SimRandom;
  /** The longest pause between a reply and the next batch. */
  readonly thinkMsMax: number;
  readonly entries: EntryLog;
  /** Virtual time in microseconds. */
  readonly nowUs: () => number;
  /** The batches to replay, in order, or null to draw them. */
  readonly script: readonly SentBatch[] | null;
  readonly onBatch: (batch: SentBatch) => void;
  readonly mayBeDamaged: () => boolean;
  readonly onMark: (name: string) => void;
  readonly onWrongAnswer: (what: string) => void;
}

interface Asked extends Sent {
  /** The commit index when the command was sent. */
  readonly askedAt: number;
}

/** The first commands on a connection: they select the explorer's bucket and fill it. */
const SETUP: readonly Sent[] = [
  { as: 'text', words: ['USE', '<main>'] },
  { as: 'text', words: ['SESSION', 'OPEN', 'PX', '20000'] },
  {
    as: 'text',
    words: ['MSET', 'n1', '1', 'n2', '20', 'j1', '{"n":1,"l":[1]}', 'j2', '[1]', 't', 'text', 'tb', 'x'],
  },
];
/** These commands may have no key. A transaction sends `LANDMARK` before them, so that its log entry names the bucket. */
const NAMING_NO_KEY = /^(SCAN|KEYS|RANGE|DBSIZE|RANDOMKEY|LIST|DROP|FLUSHDB|EVAL)$/;
const LANDMARK: Sent = { as: 'resp', words: ['EXISTS', 't'] };
const US_PER_MS = 1000;
const PATIENCE_MS = 5000;
const RECONNECT_MS_MAX = 200;

export class Explorer {
  readonly #options: ExplorerOptions;
  /** Draws the batches and their timing. A replay does not use it. */
  readonly #draws: SimRandom;
  #connection: Connection | null = null;
  /** The connected node's number, from 1. */
  #node = 0;
  #reader = new ReplyReader();
  #asked: Asked[] = [];
  #generation = 0;
  #judge: Judge;
  #conversation: Conversation;
  #patience: Timer | null = null;
  #stopped = false;
  #scripted = 0;

  constructor(options: ExplorerOptions) {
    this.#options = options;
    this.#draws = options.random.fork('requests');
    this.#judge = new Judge(options.entries, ownBuckets(options.id, 0));
    this.#conversation = new Conversation(this.#judge, ownBuckets(options.id, 0));
  }

  start(): void {
    this.#connect(this.#anyNode());
  }

  /** Stops sending. Commands in flight may still complete. */
  stop(): void {
    this.#stopped = true;
  }

  /** Call after all writes have stopped. Describes a committed write that was never acknowledged, or returns null. */
  findLeft(): string | null {
    return this.#asked.length > 0 ? null : this.#judge.findLeft();
  }

  #anyNode(): number {
    return this.#options.random.between(1, this.#options.addresses.length);
  }

  #connect(node: number): void {
    const { network, addresses } = this.#options;
    this.#node = node;
    this.#reader = new ReplyReader();
    const again = (): void => {
      if (connection === this.#connection) this.#reconnect(this.#anyNode());
    };
    const connection = network.connect(addresses[node - 1], {
      onOpen: () => {
        if (connection === this.#connection) this.#next();
      },
      onData: (bytes) => {
        if (connection === this.#connection) this.#onData(bytes);
      },
      onEnd: again,
      onClose: again,
    });
    this.#connection = connection;
    this.#watch();
  }

  #disconnect(): void {
    const connection = this.#connection;
    this.#connection = null;
    connection?.destroy();
    this.#patience?.cancel();
    const { id, entries } = this.#options;
    if (this.#asked.length > 0) {
      this.#asked = [];
      this.#generation++;
      this.#judge = new Judge(entries, ownBuckets(id, this.#generation));
    }
    this.#conversation = new Conversation(this.#judge, ownBuckets(id, this.#generation));
  }

  #reconnect(node: number): void {
    this.#disconnect();
    const { clock, random } = this.#options;
    clock.after(random.between(1, RECONNECT_MS_MAX), () => {
      if (this.#connection === null) this.#connect(node);
    });
  }

  #watch(): void {
    this.#patience?.cancel();
    this.#patience = this.#options.clock.after(PATIENCE_MS, () => this.#reconnect(this.#anyNode()));
  }

  /** Schedules the next batch. The connection is open and has nothing in flight. */
  #next(): void {
    this.#patience?.cancel();
    const { clock, script, nowUs, thinkMsMax } = this.#options;
    const batch = script?.[this.#scripted];
    if (this.#stopped || (script !== null && batch === undefined)) return;
    const connection = this.#connection;
    const waitMs = batch === undefined ? this.#draws.below(thinkMsMax) : (batch.atUs - nowUs()) / US_PER_MS;
    clock.after(Math.max(0, waitMs), () => {
      if (this.#connection !== connection || this.#stopped) return;
      if (batch === undefined) this.#ask(drawBatch(this.#draws));
      else if (batch.node !== this.#node) this.#reconnect(batch.node);
      else {
        this.#scripted++;
        this.#ask(batch.requests);
      }
    });
  }

  #ask(requests: readonly Sent[]): void {
    const { client, entries, nowUs, onBatch } = this.#options;
    onBatch({ atUs: nowUs(), client, node: this.#node, requests });
    const askedAt = entries.lastIndex;
    let text = '';
    const home = this.#conversation.isInOwnBucket ? [] : SETUP;
    const mayQueue = this.#conversation.isQueueing || requests.some(({ words }) => words[0] === 'MULTI');
    const marked = requests.flatMap((sent) =>
      mayQueue && NAMING_NO_KEY.test(sent.words[0]) ? [LANDMARK, sent] : [sent],
    );
    for (const { as, words } of [...home, ...marked]) {
      const resolved = words.map((word) => this.#conversation.resolve(word));
      this.#asked.push({ as, words: resolved, askedAt });
      text += write(resolved, as, this.#options.random);
    }
    this.#connection?.write(utf8(text));
    this.#watch();
  }

  #onData(bytes: Uint8Array): void {
    this.#reader.push(bytes);
    for (let reply = this.#reader.next(); reply !== null; reply = this.#reader.next()) {
      const [asked] = this.#asked;
      if (asked === undefined) {
        this.#options.onWrongAnswer('a reply arrived with no request in flight');
        return;
      }
      if (!this.#take(asked, reply)) {
        this.#reconnect(this.#anyNode());
        return;
      }
      this.#asked.shift();
    }
    if (this.#asked.length === 0) this.#next();
  }

  /** Returns false if the connection's rights are no longer known. */
  #takeLogin({ words }: Asked, reply: ClientReply): boolean {
    const expected = this.#conversation.logIn(words);
    const actual = answerOfReply(reply);
    if (expected !== null && actual !== expected)
      this.#options.onWrongAnswer(`${words.join(' ')} was answered ${actual}`);
    return expected !== null;
  }

  /** Checks a reply. Returns false if the command's outcome is unknown. */
  #take(asked: Asked, reply: ClientReply): boolean {
    const { entries, mayBeDamaged, onMark, onWrongAnswer } = this.#options;
    const coded = reply.type === 'error' ? reply.text : '';
    const error = coded.replace(/^(TRYAGAIN|CLUSTERDOWN|OOM) /, 'ERR ');
    if (error !== coded && isUnknown(error))
      onWrongAnswer(`'${coded}' tells a client to repeat what may have taken effect`);
    if (isUnknown(error) || (mayBeDamaged() && isAboutADisk(error))) return false;
    const isNotExecuted =
      isRefused(error) || error.startsWith('ERR too stale') || (mayBeDamaged() && isBlocked(error));
    if (isLoginCommand(asked.words)) return !isNotExecuted && this.#takeLogin(asked, reply);
    const window = { askedAt: asked.askedAt, answeredAt: entries.lastIndex };
    const problem = this.#conversation.take(asked, reply, window, isNotExecuted ? 'not done' : 'none');
    if (problem !== null) onWrongAnswer(`${asked.words.join(' ')} ${problem}`);
    else if (!isNotExecuted) for (const mark of marksOf(asked.words, answerOfReply(reply))) onMark(mark);
    return true;
  }
}
