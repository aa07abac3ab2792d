/**
 * A node stops under load (docs/operations.md, "Restart"). It hands over first. Its busy and its blocked clients get a refusal
 * before their connections end, no write gets an unknown outcome, and clients elsewhere notice nothing.
 */

import { SCRATCH, type Talk } from '../../../sim/database/explore/talks/talk.ts';
import { describe, ErrorReply, matches, Refusal, type Reply } from '../../../sim/database/model/reply.ts';
import type { Words } from '../../../sim/database/model/syntax.ts';
import type { Machine } from '../../../sim/database/world/machine.ts';
import { type Place, type Scene, scene } from '../rigs/scene.ts';

const STOPPING = new Refusal('the node is stopping');
const STOP_MS = 3000;
const LINGER_MS = 30;
/** A stopping node no longer expects a request from a client that has been silent for so long. */
const IDLE_MS = 500;
const BUSY_PAUSE_MS = 40;
/** The ports have closed by then, but the node still expects the client. */
const LONG_PAUSE_MS = 450;
const SLOW_SYNC_US = 30_000;
/** Their slots are 3300 and 15495. */
const TAGS = ['{b}', '{a}'];
const BLOCKING = [
  'BLPOP {a}awaited 0',
  'BZPOPMIN {a}awaited {b}awaited 0',
  'XREAD BLOCK 0 STREAMS {b}awaited $',
];

interface Caller {
  readonly command: Words;
  readonly replies: Reply[];
  /** Its command has no answer yet. */
  isWaiting: boolean;
}

interface Circumstances {
  /** The node that stops. */
  readonly id?: number;
  readonly latecomer?: 'pausing' | 'silent';
  /** The other nodes' disks are slow. */
  readonly isLagging?: true;
  readonly hasProxy?: true;
}

export const SCENES = [
  stopping('a lone node that stops waits for a client that pauses', { latecomer: 'pausing' }),
  stopping('a lone node that stops waits for a client that is silent at first', { latecomer: 'silent' }),
  stopping('a leader that stops hands over to followers that lag', { isLagging: true }, { nodes: 3 }),
  stopping("a leader that stops costs the proxy's clients nothing", { hasProxy: true }, { nodes: 3 }),
  ...[1, 2].map((id) =>
    stopping(`node ${id} hands its shards over when it stops`, { id }, { nodes: 3, splits: [8000] }),
  ),
];

function stopping(title: string, circumstances: Circumstances, place?: Place): Scene {
  return scene(title, (t) => stopUnderLoad(t, circumstances), place);
}

function stopUnderLoad(t: Talk, { id = 1, latecomer, isLagging, hasProxy }: Circumstances): void {
  const { state } = t;
  const { world } = state;
  const others = world.inService().filter((other) => other.id !== id);
  const load = new Load(t);
  for (const command of BLOCKING) load.add(id, command, BUSY_PAUSE_MS);
  world.advance(IDLE_MS);
  const writers = TAGS.map((tag) => load.add(id, `INCR ${tag}stopped`, BUSY_PAUSE_MS));
  const bystanders = others
    .slice(0, 2)
    .map((other, at) => load.add(other.id, `INCR ${TAGS[at]}bystander`, BUSY_PAUSE_MS));
  if (hasProxy) bystanders.push(load.add('proxy', 'INCR {a}relayed', BUSY_PAUSE_MS));
  const reader = load.add(id, 'EXISTS {a}awaited', BUSY_PAUSE_MS / 4);
  if (latecomer) load.add(id, 'EXISTS {b}awaited', LONG_PAUSE_MS, latecomer === 'silent' ? LONG_PAUSE_MS : 0);
  state.onFault('stop', [id]);
  if (isLagging) for (const { disk } of others) disk.setSickness({ of: 'log', delayUs: SLOW_SYNC_US });
  world.advance(2 * BUSY_PAUSE_MS);
  state.runUntil(BUSY_PAUSE_MS, () => writers[0].isWaiting);
  world.advance(2);
  stop(t, world.machine(id), reader);
  for (const { disk } of others) disk.setSickness(null);
  load.isOver = true;
  state.runUntil(STOP_MS, () => load.callers.every(({ isWaiting }) => !isWaiting));
  for (const caller of load.callers) {
    const last = caller.isWaiting ? 'no answer' : (caller.replies.at(-1) ?? null);
    if (bystanders.includes(caller) ? typeof last !== 'number' : !matches(STOPPING, last))
      t.fail(`${describe(caller.command)} has ended with ${describe(last)}`);
  }
  world.inject({ kind: 'boot', node: id });
  state.runUntil(STOP_MS, () => Boolean(world.machine(id).node?.port));
  for (const { command, replies } of [...writers, ...bystanders]) {
    const count = replies.filter((reply) => typeof reply === 'number').length;
    t.aside().expect(count === 0 ? null : `${count}`, ['GETDEL', command[1]]);
  }
}

function stop(t: Talk, { id, node, process }: Machine, reader: Caller): void {
  const { state } = t;
  const { world, setup } = state;
  const ends: Reply[] = [];
  process.run(() => node?.stop((error) => ends.push(error?.message ?? 'stopped')));
  const isRefusing = state.runUntil(
    world.options.timing.electionTimeoutMs / 2,
    () => reader.replies.at(-1) instanceof ErrorReply,
  );
  if (isRefusing && setup.nodes > 1 && (world.leader() ?? id) === id)
    t.fail(`node ${id} refuses clients before it has handed over`);
  state.runUntil(STOP_MS, () => ends.length > 0);
  t.compare(ends, ['stopped']);
  // The end of a simulated process may drop its last replies, which a kernel would deliver.
  world.advance(LINGER_MS);
  world.inject({ kind: 'kill', node: id });
}

/** Clients that repeat one command each, until it fails. */
class Load {
  readonly callers: Caller[] = [];
  isOver = false;
  readonly #talk: Talk;

  constructor(t: Talk) {
    this.#talk = t;
  }

  add(node: number | 'proxy', text: string, pauseMs: number, firstPauseMs = 0): Caller {
    const { harness, state } = this.#talk;
    const caller: Caller = { command: text.split(' '), replies: [], isWaiting: false };
    const line = harness.lineOf(`load${this.callers.push(caller)}@${node}`);
    const onReplies = (replies: Reply[]): void => {
      const reply = replies[replies.length - 1];
      caller.isWaiting = false;
      caller.replies.push(reply);
      if (reply instanceof ErrorReply) line.leave();
      else state.world.scheduler.after(1000 * pauseMs, send);
    };
    const send = (): void => {
      if (this.isOver || line.isClosed) {
        line.leave();
        return;
      }
      caller.isWaiting = true;
      line.add({ commands: [['SELECT', `${SCRATCH}`], caller.command], onReplies });
      line.flush();
    };
    state.world.scheduler.after(1000 * firstPauseMs, send);
    return caller;
  }
}
