/** Polls one node, and keeps its latest INFO. */
import type { Address } from '../../../base/address.ts';
import { EnvelopeError } from '../../../base/errors.ts';
import type { AccessOptions } from '../../../client/seams.ts';
import { infoFieldsOf, textOf } from '../../../display/replies.ts';
import { CommandQueue } from './link.ts';
import { Poll } from './poll.ts';
import { type Traffic, trafficBetween, UNKNOWN_TRAFFIC } from './traffic.ts';

const SILENCE_MS_MAX = 2000;
const HISTOGRAM = 'request_latency_ms';
/** The INFO sections to request; the node always adds its own. A plain INFO would also count the keys. */
const SECTIONS = ['envelopedb', 'server', 'memory', 'stats', 'replication', 'cpu'];

export class NodeMonitor {
  /** For commands that the node answers locally. */
  readonly statusQueue: CommandQueue;
  /** For commands that may wait for a leader. */
  readonly dataQueue: CommandQueue;
  readonly poll = new Poll(() => this.#read());
  /** The node's id and its cluster's id. For the first node both are empty until it has answered. */
  id = '';
  cluster = '';
  /** The role from MEMBER LIST, such as `voter joining`. */
  membership = '-';
  #info = new Map<string, string>();
  #readMs = 0;
  #traffic = UNKNOWN_TRAFFIC;
  #busyCores = Number.NaN;

  constructor(address: Address, access: AccessOptions) {
    this.statusQueue = new CommandQueue(address, access);
    this.dataQueue = new CommandQueue(address, access);
  }

  get address(): string {
    return this.statusQueue.name;
  }

  /** Why the node's figures are unavailable, or empty if they are current. */
  get failure(): string {
    if (this.poll.waitingMs > SILENCE_MS_MAX) return 'no answer';
    return this.poll.error || (this.#info.size === 0 ? 'connecting' : '');
  }

  /** As of its last answer. */
  get isStandby(): boolean {
    return this.#info.get('role') === 'standby';
  }

  get isReady(): boolean {
    const needsLeader = this.field('leader') === 'none' && !this.isStandby;
    return this.failure === '' && !needsLeader && ['yes', '-'].includes(this.field('ready'));
  }

  get traffic(): Traffic {
    return this.failure === '' ? this.#traffic : UNKNOWN_TRAFFIC;
  }

  /** Processor time over elapsed time, between the last two polls. */
  get busyCores(): number {
    return this.failure === '' ? this.#busyCores : Number.NaN;
  }

  /** Returns a dash if the node lacks the field or does not answer. */
  field(name: string): string {
    return (this.failure === '' ? this.#info.get(name) : undefined) ?? '-';
  }

  number(name: string): number {
    return Number(this.field(name));
  }

  /** In all numbered databases, if the node has counted them. */
  get keys(): number {
    const counts = this.#info
      .entries()
      .filter(([name]) => /^db\d+$/.test(name))
      .toArray();
    return counts.length === 0
      ? Number.NaN
      : counts.reduce((sum, [, text]) => sum + Number(/keys=(\d+)/.exec(text)?.[1]), 0);
  }

  close(): void {
    this.statusQueue.close();
    this.dataQueue.close();
  }

  async #read(): Promise<void> {
    const text = textOf(
      await this.statusQueue.ask(['INFO', ...SECTIONS, ...(this.isStandby ? ['default'] : [])]),
    );
    const info = infoFieldsOf(text);
    // The nodes of a standby get their cluster's id at their promotion.
    const cluster = info.get('role') === 'standby' ? '' : (info.get('cluster') ?? '');
    this.id ||= info.get('node') ?? '';
    this.cluster ||= cluster;
    // Through a tunnel, a member's address may lead to an unrelated node.
    if (cluster !== this.cluster) throw new EnvelopeError('REPLY', 'a node of another cluster answers here');
    if (info.get('node') !== this.id)
      throw new EnvelopeError('REPLY', `node ${info.get('node')} answers here`);
    const now = performance.now();
    this.#traffic = trafficBetween(this.#info.get(HISTOGRAM), info.get(HISTOGRAM), now - this.#readMs);
    const spentSeconds = processorSeconds(info) - processorSeconds(this.#info);
    // The counters fall when the node restarts.
    this.#busyCores = spentSeconds >= 0 ? (1000 * spentSeconds) / (now - this.#readMs) : Number.NaN;
    this.#info = info;
    this.#readMs = now;
  }
}

function processorSeconds(info: ReadonlyMap<string, string>): number {
  return Number(info.get('used_cpu_user')) + Number(info.get('used_cpu_sys'));
}
