/**
 * A load for tests of shards: transfers between accounts in different slots, through sessions, and an audit of their sum.
 * Each teller books its acknowledged transfers, so a lost or repeated one shows in the balances.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { expect } from 'vitest';
import { type Attempt, Link } from '../../src/client/link.ts';
import { OnceClient } from '../../src/client/once_client.ts';
import type { ClientReply } from '../../src/client/reply_reader.ts';
import { seamsFor } from '../../src/client/seams.ts';
import { itemsOf, numberOf, textOf } from '../../src/display/replies.ts';
import { eventually } from './cluster.ts';

const ACCOUNTS = Array.from({ length: 24 }, (_none, at) => `account:${at}`);
const TIMEOUT_MS = 60_000;
/** Leaves the nodes processor time for moving replicas. Correctness does not depend on it. */
const PAUSE_MS = 25;

/** Returns the replies to DECRBY and INCRBY, or the reply that came instead. */
type Transfer = (from: string, to: string, amount: string) => Promise<readonly ClientReply[]>;

export class Bank {
  readonly #addresses: readonly { host: string; port: number }[];
  readonly #booked = ACCOUNTS.map(() => 0);
  readonly #failures: string[] = [];
  /** The completed operations of each client. */
  readonly #counts: number[] = [];
  readonly #clients: Promise<void>[] = [];
  readonly #links: Link[] = [];
  readonly #once: OnceClient;
  #isOpen = true;

  /** Starts at once. Each client begins at another of these nodes. */
  constructor(ports: readonly number[]) {
    this.#addresses = ports.map((port) => ({ host: '127.0.0.1', port }));
    this.#once = new OnceClient({ addresses: this.#addresses, timeoutMs: TIMEOUT_MS });
    this.#teller(async (from, to, amount) => {
      const reply = await this.#once.write(
        'TXN',
        'THEN',
        '3',
        'DECRBY',
        from,
        amount,
        '3',
        'INCRBY',
        to,
        amount,
      );
      return reply.type === 'array' ? itemsOf(itemsOf(reply)[1]) : [reply];
    });
    this.#teller(this.#multi(this.#link(1)));
    const audits = this.#link(2);
    this.#repeat(async () => {
      const balances = await this.#balances(audits);
      expect(balances.reduce((sum, balance) => sum + balance)).toBe(0);
    });
  }

  /** Waits until every client has completed some more operations. */
  async works(): Promise<void> {
    const before = [...this.#counts];
    await eventually('transfers and audits', TIMEOUT_MS, async () => {
      expect(this.#failures).toEqual([]);
      return this.#counts.every((count, at) => count >= before[at] + 2) || null;
    });
  }

  /** Ends the load, and compares the balances with the books. */
  async check(): Promise<void> {
    await this.works();
    this.#isOpen = false;
    await Promise.all(this.#clients);
    expect(this.#failures).toEqual([]);
    expect(await this.#balances(this.#link(0))).toEqual(this.#booked);
  }

  async close(): Promise<void> {
    this.#isOpen = false;
    await Promise.all(this.#clients);
    await this.#once.close();
    for (const link of this.#links) link.close();
  }

  #teller(transfer: Transfer): void {
    const teller = this.#counts.length;
    this.#repeat(async (n) => {
      const from = (7 * n + teller) % ACCOUNTS.length;
      const to = (from + 1 + (n % (ACCOUNTS.length - 1))) % ACCOUNTS.length;
      const amount = 1 + (n % 97);
      const replies = await transfer(ACCOUNTS[from], ACCOUNTS[to], String(amount));
      expect(replies.map((reply) => (reply.type === 'error' ? reply.text : reply.type))).toEqual([
        'integer',
        'integer',
      ]);
      this.#booked[from] -= amount;
      this.#booked[to] += amount;
    });
  }

  #multi(link: Link): Transfer {
    let session = 0;
    let number = 0;
    return async (from, to, amount) => {
      session ||= numberOf(await send(link, ['SESSION', 'OPEN']));
      const exec = ['SESSION', 'DO', String(session), String(++number), 'EXEC'];
      const reply = await send(link, ['MULTI'], ['DECRBY', from, amount], ['INCRBY', to, amount], exec);
      return reply.type === 'array' ? itemsOf(reply) : [reply];
    };
  }

  async #balances(link: Link): Promise<number[]> {
    const reply = await send(link, ['MGET', ...ACCOUNTS]);
    if (reply.type === 'error') throw new Error(reply.text);
    return itemsOf(reply).map((value) => Number(textOf(value)));
  }

  #link(first: number): Link {
    const addresses = [...this.#addresses.slice(first), ...this.#addresses.slice(0, first)];
    const link = new Link({ addresses, dialMs: 5000, replyMs: 15_000, errorCodes: 'required' }, seamsFor({}));
    this.#links.push(link);
    return link;
  }

  #repeat(operation: (n: number) => Promise<void>): void {
    const at = this.#counts.push(0) - 1;
    const run = async (): Promise<void> => {
      while (this.#isOpen) {
        await operation(this.#counts[at]);
        this.#counts[at]++;
        await pause(PAUSE_MS);
      }
    };
    const onFailure = (error: Error & { actual?: unknown }): void => {
      this.#failures.push(`${error.message} ${JSON.stringify(error.actual) ?? ''}`);
    };
    this.#clients.push(run().catch(onFailure));
  }
}

/** Retries after lost connections and transient errors, and returns the last command's reply. */
function send(link: Link, ...commands: readonly string[][]): Promise<ClientReply> {
  return new Promise((resolve, reject) =>
    link.retry(
      { commands },
      {
        deadlineMs: seamsFor({}).clock.monotonicMs() + TIMEOUT_MS,
        isFinal: ({ ok }) => ok,
        done: (attempt: Attempt) =>
          attempt.ok ? resolve(attempt.replies[commands.length - 1]) : reject(attempt.error),
        onDeadline: (why) => reject(new Error(why)),
      },
    ),
  );
}
