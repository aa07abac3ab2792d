/**
 * Reports the writes of keys that blocked clients wait for, once the entry that made them is applied here. A node also asks
 * the key's leader to watch for it: it may have no replica, and a follower learns of a commit only with the next heartbeat. Such a
 * watch lapses unless it is renewed.
 *
 * Both messages are `[type, names]`.
 */

import { addTo } from '../../../base/add_to.ts';
import type { Timer } from '../../../io/clock.ts';
import { nameOf } from '../../../kv/records/key_name.ts';
import { decodeList, decodeText } from '../../../kv/requests/field_codecs.ts';
import type { GroupId, Index } from '../../../log/entry.ts';
import type { NodeId } from '../../../raft/message.ts';
import type { HostedGroup } from '../../cluster/groups/hosted_group.ts';
import { messageTypes } from '../../peers/node_messages.ts';
import { LinePost, type LinePostOptions } from './line_post.ts';

const MessageType = messageTypes({ KeysWatch: 40, KeysWritten: 41 });

const LAPSE_MS = 5000;
/** Keeps a frame short, even if the keys are long. */
const FRAME_NAMES = 64;

export interface KeyWatchOptions extends LinePostOptions {
  readonly groups: ReadonlyMap<GroupId, HostedGroup>;
}

export class KeyWatches {
  /** Carries the messages about waiters that stand in line. */
  readonly post: LinePost;
  /** The keys that this node's clients wait for. */
  local: ReadonlyMap<string, unknown> = new Map();
  /** `where` says which replica has applied the write. */
  onWritten: (name: string, where: 'nearest' | 'leader') => void = () => {};
  readonly #options: KeyWatchOptions;
  /** For each key, the peers that watch it, and when their watches lapse. */
  readonly #remote = new Map<string, Map<NodeId, number>>();
  /** Writes that are not reported yet. */
  readonly #written = new Map<string, { readonly group: GroupId; readonly index: Index }>();
  #isReportPlanned = false;
  #lapseTimer: Timer | null = null;
  #isStopped = false;

  constructor(options: KeyWatchOptions) {
    this.#options = options;
    this.post = new LinePost(options);
    options.bus.on(MessageType.KeysWatch, (from, [, names]) =>
      this.#onWatch(from, decodeList(names).map(decodeText)),
    );
    options.bus.on(MessageType.KeysWritten, (_from, [, names]) => {
      for (const name of decodeList(names).map(decodeText)) this.onWritten(name, 'leader');
    });
  }

  /** Called while entry `index` is applied, so it must be cheap and must not read the store. */
  noteWrite(group: GroupId, storeKey: Uint8Array, index: Index): void {
    if (this.local.size === 0 && this.#remote.size === 0) return;
    const name = nameOf(storeKey);
    if (!this.local.has(name) && !this.#remote.has(name)) return;
    this.#written.set(name, { group, index });
    if (this.#isReportPlanned) return;
    this.#isReportPlanned = true;
    this.#options.clock.later(this.#report);
  }

  watchAt(peer: NodeId, names: readonly string[]): void {
    this.#send(peer, MessageType.KeysWatch, names);
  }

  #onWatch(from: NodeId, names: readonly string[]): void {
    const { clock } = this.#options;
    for (const name of names) {
      this.#remote.set(name, (this.#remote.get(name) ?? new Map()).set(from, clock.monotonicMs() + LAPSE_MS));
      this.#lapseTimer ??= clock.after(LAPSE_MS, this.#dropLapsed);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#lapseTimer?.cancel();
  }

  readonly #report = (): void => {
    if (this.#isStopped) return;
    const { groups, clock } = this.#options;
    const byPeer = new Map<NodeId, string[]>();
    for (const [name, { group, index }] of this.#written) {
      // A suspended entry does not show its writes yet.
      if ((groups.get(group)?.store.appliedIndex ?? index) < index) continue;
      this.#written.delete(name);
      this.onWritten(name, 'nearest');
      for (const peer of this.#remote.get(name)?.keys() ?? []) addTo(byPeer, peer, name);
    }
    for (const [peer, names] of byPeer) this.#send(peer, MessageType.KeysWritten, names);
    this.#isReportPlanned = this.#written.size > 0;
    if (this.#isReportPlanned) clock.after(1, this.#report);
  };

  readonly #dropLapsed = (): void => {
    const { clock } = this.#options;
    const nowMs = clock.monotonicMs();
    for (const [name, peers] of this.#remote) {
      for (const [peer, lapsesAtMs] of peers) if (lapsesAtMs <= nowMs) peers.delete(peer);
      if (peers.size === 0) this.#remote.delete(name);
    }
    this.#lapseTimer = this.#remote.size === 0 ? null : clock.after(LAPSE_MS, this.#dropLapsed);
  };

  #send(to: NodeId, type: number, names: readonly string[]): void {
    for (let at = 0; at < names.length; at += FRAME_NAMES)
      this.#options.bus.send(to, [type, names.slice(at, at + FRAME_NAMES)]);
  }
}
