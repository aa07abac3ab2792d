/**
 * A client that writes ascending numbers to its own key, one request at a time, and sometimes reads the key. After an error
 * or a timeout it switches nodes. The abandoned write may still take effect once, at any later time.
 */
import { concatBytes, fromUtf8, utf8 } from '../../../src/codec/bytes.ts';
import type { Connection, Network } from '../../../src/io/network.ts';
import type { SimRandom } from '../../env/random.ts';

const PATIENCE_MS = 1200;
const READ_PERMILLE = 300;
const PORT = 9000;
const USED = '+OK\r\n';

export class CountingClient {
  readonly key: string;
  /** The highest number that was acknowledged. */
  acknowledged = 0;
  /** Describes a wrong reply, if there was one. */
  problem: string | null = null;
  /** The time of the last acknowledged write. */
  wroteAtMs = Number.NEGATIVE_INFINITY;
  readonly #network: Network;
  readonly #random: SimRandom;
  readonly #bucket: string | null;
  /** True until the reply to USE arrives. */
  #isChoosing = false;
  #connection: Connection | null = null;
  #received: Uint8Array[] = [];
  #asked = 0;
  /** The key's value, unless an unanswered write has taken effect. */
  #current = 0;
  readonly #open = new Set<number>();
  #isReading = false;
  #askedAtMs = 0;

  /** @param bucket Null for the default bucket. */
  constructor(key: string, network: Network, random: SimRandom, bucket: string | null = null) {
    this.#bucket = bucket;
    this.key = key;
    this.#network = network;
    this.#random = random;
  }

  /** Handles a reply, if one has arrived, and sends the next request to one of `hosts`. */
  step(nowMs: number, hosts: readonly string[]): void {
    const received = fromUtf8(concatBytes(this.#received));
    const text = this.#isChoosing && received.startsWith(USED) ? received.slice(USED.length) : received;
    if (this.#connection !== null && this.#isWhole(text)) {
      this.#received = [];
      this.#isChoosing = false;
      if (this.#onAnswer(text)) {
        if (!this.#isReading) this.wroteAtMs = nowMs;
        this.#ask(nowMs);
      } else this.#turnElsewhere(nowMs, hosts);
    } else if (this.#connection === null || nowMs - this.#askedAtMs > PATIENCE_MS) {
      this.#turnElsewhere(nowMs, hosts);
    }
  }

  end(): void {
    this.#connection?.destroy();
    this.#connection = null;
  }

  /** A bulk string has two lines; every other reply has one. */
  #isWhole(text: string): boolean {
    if (!text.endsWith('\r\n')) return false;
    return !/^\$\d/.test(text) || text.split('\r\n').length === 3;
  }

  /** Returns false for an error reply. */
  #onAnswer(text: string): boolean {
    if (text.startsWith('-')) return false;
    if (!this.#isReading) {
      if (text !== '+OK\r\n') this.problem = `a write was answered with ${JSON.stringify(text)}`;
      this.#current = this.#asked;
      this.acknowledged = this.#asked;
      this.#open.delete(this.#asked);
      return true;
    }
    const value = text.startsWith('$-1') ? 0 : Number(text.split('\r\n')[1]);
    if (value !== this.#current && !this.#open.delete(value)) {
      const open = [...this.#open].join(', ');
      this.problem = `${this.key} is ${value}, but ${this.#current} was acknowledged or read last, and the writes of ${open} were not answered`;
    }
    this.#current = value;
    return true;
  }

  #ask(nowMs: number): void {
    this.#askedAtMs = nowMs;
    this.#isReading = this.#random.chance(READ_PERMILLE);
    if (this.#isReading) {
      this.#connection?.write(utf8(`GET ${this.key}\r\n`));
    } else {
      this.#open.add(++this.#asked);
      this.#connection?.write(utf8(`SET ${this.key} ${this.#asked}\r\n`));
    }
  }

  #turnElsewhere(nowMs: number, hosts: readonly string[]): void {
    this.end();
    this.#received = [];
    if (hosts.length === 0) return;
    const connection = this.#network.connect(
      { host: this.#random.pick(hosts), port: PORT },
      {
        onData: (bytes) => {
          if (connection === this.#connection) this.#received.push(bytes.slice());
        },
        onEnd: () => connection.destroy(),
        onClose: () => {
          if (connection === this.#connection) this.#connection = null;
        },
      },
    );
    this.#connection = connection;
    this.#isChoosing = this.#bucket !== null;
    if (this.#isChoosing) connection.write(utf8(`USE ${this.#bucket}\r\n`));
    this.#ask(nowMs);
  }
}
