/** The thread that runs long scripts; see `thread_lua_runner.ts`. */
import { getHeapStatistics } from 'node:v8';
import { parentPort } from 'node:worker_threads';
import { assert } from '../base/assert.ts';
import { lastDroppedBytes, runLua } from '../script/lua.ts';
import {
  type ChannelEnd,
  type JobMessage,
  receive,
  send,
  type ThreadMessage,
  wordOf,
} from './lua_channel.ts';
import { PieceJoiner, piecesOf, type Tree } from './pieces.ts';

assert(parentPort !== null, 'this file runs as a thread');
const parent = parentPort;

// The first message brings the channel, and each later one announces a job. Between jobs the thread idles in its event loop,
// where garbage is collected.
parent.once('message', (channel: ChannelEnd) => parent.on('message', () => runJob(channel)));

function runJob(channel: ChannelEnd): void {
  const { action, seed, limits, keyCount, items } = receiveMessage<JobMessage>(channel);
  const [source, ...words] = items.map(({ value }) => value);
  const job = { action, seed, limits, source, keys: words.slice(0, keyCount), args: words.slice(keyCount) };
  const { end, steps, result } = runLua(job, (call, purpose) => {
    sendMessage(channel, { type: 'call', purpose, items: call.map(wordOf) });
    return receiveMessage(channel);
  });
  // V8 leaves WebAssembly's memory out of its statistics. The heap has the long replies that the script has got.
  const { external_memory, used_heap_size } = getHeapStatistics();
  const externalBytes = Math.max(external_memory, used_heap_size, lastDroppedBytes());
  sendMessage(channel, { type: 'end', end, steps, externalBytes, items: [result] });
}

function receiveMessage<Message extends Tree>(channel: ChannelEnd): Message {
  const joiner = new PieceJoiner();
  for (;;) {
    const tree = joiner.add(receive(channel, Number.POSITIVE_INFINITY) ?? []);
    if (tree !== null) return tree as Message;
  }
}

function sendMessage(channel: ChannelEnd, message: ThreadMessage): void {
  for (const piece of piecesOf(message)) send(channel, piece);
}
