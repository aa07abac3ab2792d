/** Lets one command meet every way. The test runs this file as a counted bundle. */
import { setRareProbe } from '../../src/base/rare.ts';
import type { FoundCommand } from '../../src/protocol/command.ts';
import { COMMAND_TABLE } from '../../src/server/features/command_table.ts';
import { mayWrite } from '../../src/server/frontends/calls/errors.ts';
import { CLIENT_BYTES_MIN } from '../../src/server/options/memory_plan.ts';
import { IS_LONG } from '../long.ts';
import { type Cluster, type Protocol, THREAD } from './cluster.ts';
import { Clusters, type Data } from './clusters.ts';
import { NEVER_ACCEPTED } from './further_shapes.ts';
import { type Scale, Search, type Seed, seedsOf, type Trial } from './inputs.ts';
import { type Answer, Failure, type Line, RespLine } from './lines.ts';
import { type Bounds, type Cost, Meter } from './meter.ts';
import { isOnKeys, type Parsed, parse } from './parsed.ts';
import { isDocumented, mayDiffer, REFUSALS } from './refusals.ts';
import {
  answerIn,
  commandsOf,
  differenceOf,
  isScript,
  PLAINLY,
  SCRIPT_WORDS_MAX,
  show,
  WAYS,
  type Way,
} from './ways.ts';

const MIB = 1024 * 1024;
/** What a turn may spend on each word of the input and on each of its bytes: a few passes. */
const [WORD_STEPS, BYTE_STEPS] = [100, 4];
const FACTOR = IS_LONG ? 4 : 1;
const SCALE: Scale = {
  members: 500 * FACTOR,
  repeats: 400 * FACTOR,
  plainSteps: 2_500_000 * FACTOR,
  steps: 1_000_000 * FACTOR,
};

/**
 * Parsing a command and writing a short answer are not sliced, so a turn may grow with the scale and the input. Work that grows
 * with their square passes the bound. The bytes are the least that a node's budget leaves to clients.
 */
function boundsOf({ form }: Way, { words }: Parsed): Bounds {
  const inputSteps = words.reduce((sum, { length }) => sum + WORD_STEPS + BYTE_STEPS * length, 0);
  // A script on the main thread has a share of its own besides the slice.
  const turnSteps = (form === 'script' ? 2 : 1) * Math.max(1_000_000 * FACTOR, inputSteps);
  return { turnSteps, steps: Math.max(30_000_000 * FACTOR, 20 * inputSteps), heldBytes: CLIENT_BYTES_MIN };
}

export const ROWS: readonly FoundCommand[] = COMMAND_TABLE.all.flatMap(
  (row) => row.subcommands?.all ?? [row],
);
export { REFUSALS };

const clusters = new Clusters(SCALE.members, new Meter());

export function close(): void {
  THREAD.close();
  clusters.discard('large');
  clusters.discard('small');
}

/** Returns what is wrong. */
export function meet(row: FoundCommand): string[] {
  const seeds = seedsOf(row, clusters.prepared());
  const example = parse(seeds[0].words);
  if (example === null) return [`${show(seeds[0].words)} is no example: add one to further_shapes.ts`];
  const meeting = new Meeting(example, seeds[0]);
  const search = new Search(row, SCALE, (input) => meeting.try(input));
  const inputs = row.verb in NEVER_ACCEPTED ? [example] : search.from(seeds.map(({ words }) => words));
  if (inputs.length === 0) meeting.note(PLAINLY, example, 'is never accepted', show(meeting.lastRefusal));
  for (const [at, input] of inputs.entries())
    for (const turn of IS_LONG ? [0, 1] : [at]) meeting.compare(input, turn);
  if (IS_LONG && search.accepted.length > 0) search.tryLimits();
  if (row.access === 'admin' && mayWrite(example.command)) clusters.discard('small');
  // It writes only where an earlier input has not, so the clusters no longer have the same past.
  if (row.verb === 'UNDO SET') clusters.discard('large');
  clusters.discardWorn();
  return [...meeting.findings.values()];
}

interface Sent {
  readonly answer: Answer;
  readonly steps: number;
  readonly replyBytes: number;
}

class Meeting {
  /** The first of each cause. */
  readonly findings = new Map<string, string>();
  lastRefusal: Answer | undefined;
  readonly #data: Data;
  readonly #setup: readonly Parsed[] = [];

  constructor(example: Parsed, { setup }: Seed) {
    this.#data = isOnKeys(example) ? 'large' : 'small';
    const before = setup.flatMap((words) => parse(words) ?? []);
    // Not every way has a connection, so one is prepared only for a command that needs it.
    // An earlier example may have left an undo running, in only some clusters.
    const beginsUndo = before.some(({ row }) => row.verb === 'UNDO BEGIN');
    if (before.every(isOnKeys) || beginsUndo || this.try(example) === null) this.#setup = before;
  }

  /** Sends it plainly. Null if it is refused. */
  try(input: Parsed): Trial | null {
    const sent = this.#send(PLAINLY, input, 2, 'discard');
    if (sent === null) return null;
    if (!(sent.answer instanceof Failure))
      return { ...input, steps: sent.steps, replyBytes: sent.replyBytes };
    this.lastRefusal = sent.answer;
    return null;
  }

  /** Sends it by all ways. They take turns with RESP2 and RESP3, and `turn` says which begins. */
  compare(input: Parsed, turn: number): void {
    const plains = new Map<Protocol, Answer | undefined>();
    const plainly = (protocol: Protocol) => this.#send(PLAINLY, input, protocol, 'keep')?.answer;
    for (const [at, way] of WAYS.entries()) {
      if (isScript(way) && input.words.length > SCRIPT_WORDS_MAX) continue;
      const protocol = way.form === 'driver' || (at + turn) % 2 === 0 ? 3 : 2;
      const plain = plains.getOrInsertComputed(protocol, plainly);
      const answer = this.#send(way, input, protocol, 'keep')?.answer;
      if (plain === undefined || answer === undefined || plain instanceof Failure || !this.#isSetUp(way))
        continue;
      const seen = { ...way, endsAtNull: isScript(way) && protocol === 3 };
      if (answer instanceof Failure) {
        if (!isDocumented(way, input, answer)) this.note(way, input, 'is refused', show(answer));
      } else if (!mayDiffer(way, input) && differenceOf(seen, plain, answer) !== null) {
        const cluster = clusters.of(this.#data, 'whole');
        cluster.wait(2);
        if (this.#data === 'large') cluster.restore(input.keys);
        const difference = differenceOf(seen, plain, answer, plainly(protocol));
        if (difference !== null) this.note(way, input, 'differs', `in RESP${protocol}, ${difference}`);
      }
    }
  }

  note(way: Way, { words }: Parsed, kind: string, detail: string): void {
    const cause = `${kind} ${detail.replace(/\d+/g, '').slice(0, 200)}`;
    this.findings.getOrInsert(cause, `${show(words)} ${way.name} ${kind}: ${detail}`);
  }

  #isSetUp({ form }: Way): boolean {
    return form === 'plain' || this.#setup.every(isOnKeys);
  }

  /** Null if it has failed, which is noted. */
  #send(way: Way, input: Parsed, protocol: Protocol, reply: 'keep' | 'discard'): Sent | null {
    const cluster = clusters.of(this.#data, way.layout);
    // Such a command may change or end its connection.
    const hasOwnLine = this.#data === 'small' && way.form !== 'driver';
    const { host, form } = way;
    const line =
      form === 'driver'
        ? cluster.driver()
        : hasOwnLine
          ? cluster.connect(host, protocol)
          : cluster.line(host, protocol);
    try {
      const setup = this.#setup.map(({ words }) => words);
      if (this.#setup.every(isOnKeys)) cluster.run(setup);
      else if (form === 'plain') cluster.ask(line, setup);
      if (line instanceof RespLine) line.isDiscarding = reply === 'discard';
      const { receivedBytes } = line;
      const { answer, cost } = measure(cluster, line, way, input, protocol);
      this.#check(way, input, cost);
      if (hasOwnLine) line.close();
      const writes = [...this.#setup, ...(answer instanceof Failure ? [] : [input])].filter(
        ({ row }) => row.access === 'write',
      );
      if (writes.length > 0 && this.#data === 'large') cluster.restore(writes.flatMap(({ keys }) => keys));
      else if (writes.length > 0) cluster.reload();
      return { answer, steps: cost.steps, replyBytes: line.receivedBytes - receivedBytes };
    } catch (error) {
      this.note(way, input, 'fails', `${error}`.slice(0, 1500));
      clusters.discard(this.#data, way.layout);
      return null;
    }
  }

  #check(way: Way, input: Parsed, { turnSteps, stack, heldBytes }: Cost): void {
    const bounds = boundsOf(way, input);
    if (turnSteps > bounds.turnSteps)
      this.note(way, input, 'stalls', `a turn takes ${turnSteps} steps, in ${stack}`);
    if (heldBytes > bounds.heldBytes)
      this.note(way, input, 'swells', `it holds ${Math.round(heldBytes / MIB)} MiB`);
  }
}

/** @throws Error if a node ends, reports a defect, or does not answer. */
function measure(cluster: Cluster, line: Line, way: Way, input: Parsed, protocol: Protocol) {
  const { runs } = cluster.thread;
  if (way.form === 'thread') setRareProbe({ sometimes: () => {}, maybe: (name) => name === 'slow-script' });
  try {
    const { answers, cost } = cluster.measure(
      line,
      commandsOf(way, input.words, protocol),
      way.host,
      boundsOf(way, input),
    );
    const answer = answerIn(way, answers);
    if (cluster.errors.length > 0) throw new Error(cluster.errors[0]);
    if (answer === undefined) throw new Error('no answer');
    if (way.form === 'thread' && cluster.thread.runs === runs) throw new Error('the script has not moved');
    return { answer, cost };
  } finally {
    setRareProbe(null);
  }
}
