/** The connection of a command that runs for long. It starts at one node, and goes on at the other members if that one fails. */
import { type Address, isSameAddress, parseAddress } from '../base/address.ts';
import { EnvelopeError } from '../base/errors.ts';
import type { Client } from '../client/client.ts';
import { isDenied } from '../client/error_reason.ts';
import { type Attempt, isInDoubt, Link } from '../client/link.ts';
import { type AccessOptions, type ClientSeams, seamsFor } from '../client/seams.ts';
import { infoFieldsOf } from '../display/replies.ts';
import { acceptedText, withClient } from './with_client.ts';

const POLICY = { dialMs: 3000, replyMs: 5000, errorCodes: 'optional' } as const;
/** A command fails if no node has answered it within this time. */
const PATIENCE_MS = 60_000;

export class ClusterLink {
  /** The INFO of the first node, when the link was opened. */
  readonly info: ReadonlyMap<string, string>;
  /** The members' addresses, by id. The first node keeps the address that the user gave. */
  readonly members = new Map<string, Address>();
  readonly #access: AccessOptions;
  readonly #seams: ClientSeams;
  readonly #link: Link;

  private constructor(first: Address, info: ReadonlyMap<string, string>, access: AccessOptions) {
    this.info = info;
    this.#access = access;
    this.#seams = seamsFor(access);
    this.members.set(info.get('node') ?? '', first);
    const listed = [...(info.get('addresses') ?? '').matchAll(/(\d+)=(\S+)/g)].flatMap(([, id, text]) => {
      const address = parseAddress(text);
      return address.ok ? [[id, address.value] as const] : [];
    });
    // Through a tunnel, the members' addresses may lead to unrelated nodes.
    if (listed.some(([id, address]) => id === info.get('node') && isSameAddress(address, first)))
      for (const [id, address] of listed) this.members.set(id, address);
    this.#link = new Link({ ...POLICY, addresses: [...this.members.values()] }, this.#seams);
  }

  /** @throws ClientError if this node does not answer. */
  static async open(address: Address, access: AccessOptions = {}): Promise<ClusterLink> {
    return new ClusterLink(address, await readInfo(address, access), access);
  }

  /** Null if the member does not answer. */
  async infoOf(address: Address): Promise<ReadonlyMap<string, string> | null> {
    return await readInfo(address, this.#access).catch(() => null);
  }

  /** For commands that may be executed twice. Returns the reply's text, and throws an error reply. */
  ask(...words: readonly string[]): Promise<string> {
    return this.#send(words, () => false);
  }

  /** Like `ask`, but it gives up once an attempt may have been executed. */
  askOnce(...words: readonly string[]): Promise<string> {
    return this.#send(words, isInDoubt);
  }

  close(): void {
    this.#link.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  async #send(words: readonly string[], givesUp: (attempt: Attempt) => boolean): Promise<string> {
    const attempt = await new Promise<Attempt>((done, fail) =>
      this.#link.retry(
        { commands: [words] },
        {
          deadlineMs: this.#seams.clock.monotonicMs() + PATIENCE_MS,
          isFinal: (one) => one.ok || isDenied(one.error.message) || givesUp(one),
          done,
          onDeadline: (why) =>
            fail(new EnvelopeError('CONNECTION', `no node has answered for ${PATIENCE_MS / 1000} s: ${why}`)),
        },
      ),
    );
    if (attempt.ok) return acceptedText(attempt.replies[0]);
    if (!isInDoubt(attempt)) throw attempt.error;
    const why = attempt.error.message;
    throw new EnvelopeError('CONNECTION', `check whether ${words.join(' ')} took effect: ${why}`);
  }
}

async function readInfo(address: Address, access: AccessOptions): Promise<ReadonlyMap<string, string>> {
  const ask = (client: Client) => client.command('INFO', 'envelopedb', 'stats');
  return infoFieldsOf(acceptedText(await withClient(address, access, POLICY.replyMs, ask)));
}
