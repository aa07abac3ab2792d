/** Counts the packets and syncs of a run, and hits a chosen one with a fault. */

import type { Channel } from '../../../env/network/channel.ts';
import type { Link } from '../../../env/network/link.ts';
import { nodeOf } from '../../world/faults/faults.ts';
import type { Mishap, Step } from '../short_scenario.ts';
import { CLIENT_LINK, type Point, type RunState } from './state.ts';

/** Long enough for an election. */
const LATE_US = 900_000;
/** Several round trips and syncs, and less than a heartbeat. */
const SLOW_US = 30_000;
/** Longer than a node waits before it asks again. */
const OVERDUE_US = 1_200_000;
const DELAYS_US: Partial<Record<Mishap, number>> = {
  slow: SLOW_US,
  late: LATE_US,
  'late fin': LATE_US,
  overdue: OVERDUE_US,
  'overdue, then silence': OVERDUE_US,
};
const RESTART_US = 2000;
const CALL_ROUTE = /(proxy|driver)>node|^node\d>.*(proxy|driver)/;
const SYNC = /^(node\d) sync(-directory)?$/;

type MishapStep = Extract<Step, { mishap: Mishap }>;

export class Mishaps {
  /** The packets and syncs so far. */
  points = 0;
  readonly #state: RunState;
  /** Each with the count at which it began. */
  #armed: { readonly step: MishapStep; readonly from: number }[] = [];
  /** The packets so far between nodes and the proxy or a driver. */
  #calls = 0;
  /** So many more of their packets arrive. */
  readonly #dying = new Map<Channel, number>();
  readonly #silenced: Link[] = [];
  /** So many packets, syncs or nodes are held up. */
  #delays = 0;

  constructor(state: RunState) {
    const { network, trace } = state.world;
    const { probe } = trace;
    this.#state = state;
    network.onPacket = (link, channel) => {
      const left = this.#dying.get(channel);
      if (left !== undefined) this.#dying.set(channel, left - 1);
      if (left === 0) this.#hitPacket('silence', link, channel);
      const aimed = CALL_ROUTE.test(channel.route) ? this.#dueAt(this.#calls++, 'calls') : undefined;
      if (aimed === undefined)
        this.#onPoint(pointOf(channel), (mishap) => this.#hitPacket(mishap, link, channel));
      else this.#hitPacket(aimed, link, channel);
    };
    trace.probe = {
      onEvent: (label, name, a, b) => {
        probe?.onEvent(label, name, a, b);
        const host = label[0] === 'n' ? SYNC.exec(label)?.[1] : undefined;
        if (host !== undefined)
          this.#onPoint({ node: nodeOf(host), packet: null }, (mishap) => this.#hitSync(mishap, host));
      },
    };
  }

  arm(step: MishapStep): void {
    this.#state.isArmed = true;
    this.#armed.push({ step, from: step.among === 'calls' ? this.#calls : this.points });
  }

  /** Waits for the delays to end. The ends of a silent connection then give up, as TCP does in the end. */
  heal(): void {
    this.#state.isArmed = false;
    this.#armed = [];
    this.#state.runUntil(OVERDUE_US / 1000, () => this.#delays === 0);
    this.#dying.clear();
    for (const link of this.#silenced.splice(0)) link.reset();
  }

  #onPoint(point: Point | null, hit: (mishap: Mishap) => void): void {
    this.#state.onPoint(point);
    const mishap = this.#dueAt(this.points++);
    if (mishap === 'all overdue') this.#hitAll('overdue', (channel) => pointOf(channel)?.packet?.sender);
    else if (mishap === 'callers silence')
      this.#hitAll('silence', ({ route }) => CALL_ROUTE.test(route) && route.endsWith(`>node${point?.node}`));
    else if (mishap !== undefined) hit(mishap);
  }

  #dueAt(count: number, among?: MishapStep['among']): Mishap | undefined {
    return this.#armed.findLast(({ step, from }) => step.among === among && from + step.after === count)?.step
      .mishap;
  }

  #hitAll(mishap: Mishap, isHit: (channel: Channel) => unknown): void {
    for (const link of [...this.#state.world.network.links])
      for (const channel of link.channels)
        if (channel.isFree && isHit(channel)) this.#hitPacket(mishap, link, channel);
  }

  #hitPacket(mishap: Mishap, link: Link, channel: Channel): void {
    const [from, to] = channel.route.split('>');
    const host = mishap === 'sender crashes' ? from : to;
    if (from.startsWith('node') && to.startsWith('node'))
      this.#state.onFault(mishap, (/^(sender|receiver)/.test(mishap) ? [host] : [from, to]).map(nodeOf));
    else this.#state.onFault(CLIENT_LINK, [], mishap);
    const delayUs = DELAYS_US[mishap];
    if (mishap === 'fin') link.hangUp();
    else if (delayUs !== undefined) {
      if (mishap === 'late fin') link.hangUp();
      if (mishap === 'overdue, then silence') {
        this.#dying.set(channel, 1);
        // The packets that are to be lost must not arrive as a part of this one.
        this.#state.world.network.setFaults({ mergePermille: 0 });
      }
      channel.block();
      this.#endAfter(delayUs, () => channel.unblock());
    } else if (mishap === 'silence') {
      for (const one of link.channels) one.cut();
      this.#silenced.push(link);
    } else if (mishap === 'reset' || !host.startsWith('node')) link.reset();
    else this.#hitNode(mishap, nodeOf(host));
  }

  /** The node is inside its call of the disk, so the fault waits for that to return. */
  #hitSync(mishap: Mishap, host: string): void {
    const { world } = this.#state;
    if (mishap.endsWith('fin') || mishap === 'reset') return;
    this.#state.onFault(mishap, [nodeOf(host)]);
    const { disk } = world.machine(nodeOf(host));
    if (mishap === 'slow') disk.delayNextSync(SLOW_US);
    else if (mishap in DELAYS_US || mishap === 'silence') {
      disk.setSickness({ of: 'any', delayUs: Number.POSITIVE_INFINITY });
      if (mishap !== 'silence') this.#endAfter(DELAYS_US[mishap] ?? 0, () => disk.setSickness(null));
    } else if (mishap === 'sender crashes')
      world.scheduler.soon(() => world.inject({ kind: 'kill', node: nodeOf(host) }));
    else world.scheduler.soon(() => this.#hitNode(mishap, nodeOf(host)));
  }

  #endAfter(delayUs: number, end: () => void): void {
    this.#delays++;
    this.#state.world.scheduler.after(delayUs, () => {
      this.#delays--;
      end();
    });
  }

  #hitNode(mishap: Mishap, node: number): void {
    const { world } = this.#state;
    world.inject({ kind: mishap === 'receiver pauses' ? 'pause' : 'crash', node });
    if (mishap === 'receiver pauses')
      this.#endAfter(OVERDUE_US, () => world.inject({ kind: 'resume', node }));
    if (mishap === 'receiver restarts')
      world.scheduler.after(RESTART_US, () => world.inject({ kind: 'boot', node }));
  }
}

function pointOf({ route, dueBytes }: Channel): Point | null {
  const [from, to] = route.split('>');
  const nodes = [to, from].filter((host) => host.startsWith('node')).map(nodeOf);
  return nodes.length === 0
    ? null
    : { node: nodes[0], packet: { sender: nodes[1] ?? 0, route, bytes: dueBytes } };
}
