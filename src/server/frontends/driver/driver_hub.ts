/** What the driver connections of a node share: the translator, the watch for streams, and the map of shards. */

import type { Timer } from '../../../io/clock.ts';
import type { ResponseInit } from '../../../wire/encoders.ts';
import { encodeResponse } from '../../../wire/messages.ts';
import type { ClientState } from '../../clients/client_state.ts';
import type { FrontendParts } from '../conversation/frontend_parts.ts';
import { lineageOf } from './lineage.ts';
import { ProgressWatch } from './progress_watch.ts';
import { Translator } from './translator.ts';

const TICK_MS = 250;

type ShardMap = Extract<ResponseInit['body'], { case: 'shardMap' }>['value'];

export interface HubMember {
  /** @param mapFrame Given when the map has changed. It returns the new map for that client. */
  onTick(nowMs: number, mapFrame: ((client: ClientState) => Uint8Array) | null): void;
}

export class DriverHub {
  readonly translator: Translator;
  readonly progress: ProgressWatch;
  readonly #parts: FrontendParts;
  readonly #members = new Set<HubMember>();
  #timer: Timer | null = null;
  /** The members, leaders and lineage that the connections were last sent. Empty if they may have been sent different ones. */
  #announced = '';

  constructor(parts: FrontendParts) {
    this.#parts = parts;
    this.translator = new Translator(parts.limits, parts.commands);
    this.progress = new ProgressWatch(parts.shards);
    parts.handover.onRelease = () => {
      if (this.#timer === null) return;
      this.#timer.cancel();
      this.#timer = parts.clock.after(0, this.#tick);
    };
  }

  /** Subscribes the connection to changes of the shard map, and returns the current map. */
  join(member: HubMember, client: ClientState): ShardMap {
    const state = this.#describe();
    this.#announced = this.#members.size === 0 || state === this.#announced ? state : '';
    this.#members.add(member);
    this.#timer ??= this.#parts.clock.after(TICK_MS, this.#tick);
    return this.#mapFor(client);
  }

  leave(member: HubMember): void {
    this.#members.delete(member);
    if (this.#members.size > 0) return;
    this.#timer?.cancel();
    this.#timer = null;
  }

  readonly #tick = (): void => {
    const { clock } = this.#parts;
    this.#timer = clock.after(TICK_MS, this.#tick);
    const state = this.#describe();
    const hasChanged = state !== this.#announced;
    this.#announced = state;
    // The map depends only on the address that a client dialled, so few are encoded.
    const frames = new Map<string | undefined, Uint8Array>();
    const mapFrame = (client: ClientState): Uint8Array => {
      const { localHost } = client.connection;
      const frame =
        frames.get(localHost) ?? encodeResponse({ body: { case: 'shardMap', value: this.#mapFor(client) } });
      frames.set(localHost, frame);
      return frame;
    };
    const nowMs = clock.monotonicMs();
    for (const member of this.#members) member.onTick(nowMs, hasChanged ? mapFrame : null);
  };

  #mapFor(client: ClientState): ShardMap {
    const { peers } = this.#parts.shards;
    const nodes = this.#parts.nodesFor(client).map(({ id, host, port }) => ({
      id,
      host,
      port,
      identity: BigInt(peers.identityOf(id)),
    }));
    return { nodes, shards: this.#shards(), lineage: lineageOf(this.#parts.shards) };
  }

  #shards(): { firstSlot: number; leader: number }[] {
    const { map, first } = this.#parts.shards;
    if (!map.isSplit) return [{ firstSlot: 0, leader: first.replica.leader ?? 0 }];
    return map.all.map((shard) => ({ firstSlot: shard.first, leader: shard.leader ?? 0 }));
  }

  #describe(): string {
    const { members } = this.#parts.shards.first.replica.raft.configuration;
    const leaders = this.#shards().map(({ firstSlot, leader }) => `${firstSlot}:${leader}`);
    const lineage = JSON.stringify(lineageOf(this.#parts.shards));
    return [...members.map(({ id, address }) => `${id}@${address}`), ...leaders, lineage].join();
  }
}
