/**
 * Sends the same random commands to Redis 8 and to a simulated node, and compares the replies in RESP2 and RESP3. Tests that use it
 * are skipped where `redis-server` 8 is missing; `.ci/run` installs it.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { format } from '../../sim/database/world/clients/dialect.ts';
import { SimRandom } from '../../sim/env/random.ts';
import { setTinySizes } from '../../src/base/sizes.ts';
import { runs } from '../long.ts';
import { ServerRig } from '../server/rig.ts';

/** A reply: its RESP type byte and text as one string, or an array of its type byte and its items. */
export type Parsed = string | readonly Parsed[];

export interface Comparison {
  /** Draws the words of the next command. Blocking commands must not be left to block. */
  draw(random: SimRandom): string[];
  /** Removes what may differ, such as the order of a set. It is applied to both replies. */
  normalize?(words: readonly string[], reply: Parsed): Parsed;
  readonly commands?: number;
  /** Commands that undo what FLUSHALL leaves of an earlier seed. */
  readonly before?: readonly string[][];
  /** More sizes to make tiny together with the tree's. */
  readonly tinySizes?: readonly string[];
}

/** Whether `redis-server` on the PATH is of version 8 or later. */
export const HAS_REDIS_8 =
  Number(/v=(\d+)/.exec(spawnSync('redis-server', ['--version'], { encoding: 'utf8' }).stdout ?? '')?.[1]) >=
  8;
/** An older server to import from. Debian's `redis-tools` has it under the second name. */
export const REDIS_7 = ['redis-server', 'redis-check-rdb'].find((program) =>
  / v=7\.0\./.test(
    spawnSync(program, ['--version'], { argv0: 'redis-server', encoding: 'utf8' }).stdout ?? '',
  ),
);
const SEEDS = runs(4);

/** Starts Redis 8 for the tests of the enclosing block. Returns the path of its socket. */
export function useRedis(modules: readonly string[] = []): () => string {
  let directory: string;
  let stop: () => Promise<unknown>;
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'redis-'));
    const args = ['--port', '0', '--unixsocket', join(directory, 'socket'), '--save', ''];
    for (const file of modules) args.push('--loadmodule', file);
    const server = spawn('redis-server', args, { cwd: directory });
    const exit = once(server, 'exit');
    stop = () => (server.kill() ? exit : Promise.resolve());
    await new Promise<void>((resolve, reject) => {
      server.stdout.on('data', (line) => /ready to accept/i.test(String(line)) && resolve());
      void exit.then(() => reject(new Error('redis-server has ended')));
    });
  });
  afterAll(async () => {
    await stop();
    rmSync(directory, { recursive: true });
  });
  return () => join(directory, 'socket');
}

/** Odd seeds use RESP3. The second half of each four makes tree nodes tiny, so that short runs build deep trees. */
export function compareWithRedis(
  name: string,
  { draw, normalize, commands = 3000, before = [], tinySizes = [] }: Comparison,
): void {
  describe.skipIf(!HAS_REDIS_8)(`${name} answer as in Redis 8`, () => {
    const path = useRedis();
    afterEach(() => setTinySizes([]));
    it.each(Array.from({ length: SEEDS }, (_none, seed) => seed))('seed %i', async (seed) => {
      const random = new SimRandom(`${name} ${seed}`);
      const drawn = Array.from({ length: commands }, () => draw(random));
      const all = [['HELLO', String(2 + (seed % 2))], ['FLUSHALL'], ...before, ...drawn, ['QUIT']];
      const input = all.map((words) => format(words, 'resp')).join('');
      const socket = connect(path()).setEncoding('utf8');
      socket.write(input);
      const theirs = parseReplies((await socket.toArray()).join(''));
      if (seed % 4 >= 2)
        setTinySizes(['tree-node-bytes', 'tree-inline-value-bytes', 'tree-cached-nodes', ...tinySizes]);
      const ours = parseReplies(askNode(input));
      expect(ours.length).toBe(theirs.length);
      const show = (at: number, reply: Parsed) => JSON.stringify(normalize?.(all[at], reply) ?? reply);
      for (let at = 2; at < all.length; at++) {
        if (show(at, ours[at]) === show(at, theirs[at])) continue;
        const recent = all.slice(Math.max(0, at - 12), at + 1).map((words) => words.join(' ').slice(0, 200));
        expect(show(at, ours[at]), `after\n${recent.join('\n')}\n`).toBe(show(at, theirs[at]));
      }
    });
  });
}

function askNode(input: string): string {
  const rig = new ServerRig(1);
  const client = rig.connect(rig.leader());
  client.send(input);
  let output = '';
  for (let round = 0; round < 600 && !client.isClosed; round++) {
    rig.run(500);
    output += client.take();
  }
  return output;
}

/**
 * A double becomes its shortest text. RESP2's nulls become `_$` and `_*`, which no string can be mistaken for. Replies must be ASCII,
 * since lengths are counted in characters.
 */
export function parseReplies(text: string): Parsed[] {
  let at = 0;
  const next = (): Parsed => {
    const end = text.indexOf('\r\n', at);
    if (end < 0) throw new Error('the replies are cut short');
    const [type, rest] = [text[at], text.slice(at + 1, end)];
    at = end + 2;
    if (type === ',') return `,${/inf/.test(rest) ? rest : Number(rest)}`;
    if (!'$=*~%>'.includes(type)) return type + rest;
    if (rest === '-1') return `_${type}`;
    if (type !== '$' && type !== '=')
      return [type, ...Array.from({ length: Number(rest) * (type === '%' ? 2 : 1) }, next)];
    at += Number(rest) + 2;
    return type + text.slice(end + 2, at - 2);
  };
  const replies: Parsed[] = [];
  while (at < text.length) replies.push(next());
  return replies;
}

/** Sorts the items of an array reply, in groups of `width`. */
export function sorted(reply: Parsed, width = 1): Parsed {
  if (typeof reply === 'string') return reply;
  const [type, ...items] = reply;
  const groups: string[] = [];
  for (let at = 0; at < items.length; at += width) groups.push(JSON.stringify(items.slice(at, at + width)));
  return [type, ...groups.sort()];
}
