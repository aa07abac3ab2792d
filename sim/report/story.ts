/**
 * Tells a lab's failed run in a few lines: who sent what, which fault struck, and what was wrong.
 *
 * The story knows no causes. After shrinking, each fault and operation is needed, so it tells them all. Of the many commands
 * and printed lines it picks those next to a fault, and their repeats, since most bugs that need a fault do something twice
 * or leave it undone.
 */
import {
  answeredUs,
  type Command,
  commandsIn,
  describeOutcome,
  isHousekeeping,
  receiverOf,
} from './page/commands.js';
import type { MarkRecord, MessageRecord, RunRecord, StoryLine } from './record.ts';
import { shortLine } from './short_line.ts';

export interface StoryFault {
  readonly atUs: number;
  readonly text: string;
  /** The lanes that it has struck. Empty for the end of a fault. */
  readonly lanes: readonly number[];
  /** For a stall: its receivers, and its end. */
  readonly stall?: { readonly lanes: readonly number[]; readonly untilUs: number } | undefined;
}

export interface StoryFacts {
  readonly faults: readonly StoryFault[];
  /** `isEvidence`: the failed check has named it. */
  readonly operations: readonly {
    readonly atUs: number;
    readonly text: string;
    readonly isEvidence: boolean;
  }[];
}

type TimedLine = StoryLine & { readonly atUs: number };

const FAULTS_MAX = 6;
const OPERATIONS_MAX = 8;
/** Commands and printed lines fill a story up to this length. */
const LINES_MAX = 14;
const DETAILS_MIN = 4;
const COMMANDS_BEFORE_FAULT = 2;
const LAST_LINES = 3;
/** A text that comes more often is routine, and its repeat means nothing. */
const REPEATS_MAX = 3;
const COMMAND_LENGTH_MAX = 80;
const ANSWER_LENGTH_MAX = 40;
const LINE_LENGTH_MAX = 400;
/** The story says how long a slower answer took. */
const SLOW_US = 50_000;
const JUST_SENT_US = 200_000;
const SERVER = /^(node|standby|machine) /;
/** A standby and its primary send each other commands, which tell nothing of the lab. */
const NODE = /^(node|standby) /;
const WORLD = 0;

export function storyOf(record: RunRecord, facts: StoryFacts): StoryLine[] {
  const { check, message, endUs } = record.header;
  // Of a run that is not shrunk, any few faults or operations would only mislead.
  const starts = facts.faults.filter(({ lanes }) => lanes.length > 0).length;
  const faults = starts <= FAULTS_MAX ? facts.faults.slice(0, 3 * FAULTS_MAX) : [];
  const isFew = facts.operations.length <= OPERATIONS_MAX;
  const operations = facts.operations.filter(({ isEvidence }) => isFew || isEvidence);
  const steps: TimedLine[] = [
    ...operations.map(({ atUs, text }) => ({ atUs, kind: 'operation' as const, text })),
    ...faults.map(({ atUs, text }) => ({ atUs, kind: 'fault' as const, text })),
  ];
  const leftOut = Object.entries({
    operation: facts.operations.length - operations.length,
    fault: faults.length === 0 ? starts : 0,
  })
    .filter(([, count]) => count > 0)
    .map(([noun, count]) => `${count} ${noun}${count === 1 ? '' : 's'}`);
  const details = new Details(record, Math.max(DETAILS_MIN, LINES_MAX - 1 - steps.length));
  details.pickQuoted();
  // A few faults show where to look, however many operations a race needs before them.
  const hasFocus = leftOut.length === 0 || faults.some(({ lanes }) => lanes.length > 0);
  if (hasFocus) details.pickAround(faults, operations.length);
  const advice = hasFocus ? '--transcript lists them.' : 'Shrink the run to see which of them matter.';
  const remark = `${leftOut.join(' and ')} ${/^1 \w+$/.test(leftOut.join()) ? 'is' : 'are'} left out. ${advice}`;
  const lines: StoryLine[] = [
    ...(leftOut.length === 0 ? [] : [{ atUs: null, kind: 'remark' as const, text: remark }]),
    ...[...steps, ...details.lines].sort((a, b) => a.atUs - b.atUs),
    { atUs: endUs, kind: 'failure', text: `${verdictOf(check)}: ${message?.trim().split('\n')[0]}` },
  ];
  return lines.map((line) => ({ ...line, text: shortLine(line.text, LINE_LENGTH_MAX) }));
}

function verdictOf(check: string | null): string {
  return /^(check|always|eventually|model|setup|disturb)$/.test(check ?? '') ? `${check} fails` : `${check}`;
}

export function formatStory(story: readonly StoryLine[]): string {
  let number = 0;
  return story
    .map(({ atUs, text }) =>
      atUs === null
        ? text
        : `${String(++number).padStart(2)}. ${(atUs / 1000).toFixed(1).padStart(8)} ms  ${text}`,
    )
    .join('\n');
}

/** Picks commands and printed lines, the most telling first, until there is no more room. */
class Details {
  readonly #record: RunRecord;
  readonly #room: number;
  readonly #commands: readonly Command[];
  readonly #output: readonly MarkRecord[];
  readonly #picked = new Set<Command | MarkRecord>();
  /** The commands that follow an equal one without an answer. */
  readonly #retries = new Set<Command>();

  constructor(record: RunRecord, room: number) {
    this.#record = record;
    this.#room = room;
    this.#commands = commandsIn(record.messages).filter(
      (one) =>
        one.request.from !== WORLD && !NODE.test(record.lanes[one.request.from].name) && !isHousekeeping(one),
    );
    this.#output = record.marks.filter(({ kind }) => kind === 'output');
  }

  get lines(): TimedLine[] {
    return [...this.#picked].map((one) => this.#lineOf(one));
  }

  /** A check that reads the output often quotes it. */
  pickQuoted(): void {
    const { message } = this.#record.header;
    const quoted = this.#output.filter(({ text }) => quotes(message ?? '', text));
    for (const line of quoted.slice(-2)) this.#add(line);
  }

  pickAround(faults: readonly StoryFault[], operations: number): void {
    for (const fault of faults.toReversed()) this.#pickAroundFault(fault);
    this.#pickOfMachines(faults);
    // Without a fault, the order of the commands is the whole story.
    const isRace = faults.every(({ lanes }) => lanes.length === 0);
    if (isRace && this.#commands.length <= this.#room) for (const one of this.#commands) this.#add(one);
    if (this.#picked.size === 0 && operations === 0)
      for (const one of [...this.#commands.slice(-LAST_LINES), ...this.#output.slice(-LAST_LINES)])
        this.#add(one);
  }

  /** A machine prints only what its author wants to see. If that is too much, the lines around its own faults matter most. */
  #pickOfMachines(faults: readonly StoryFault[]): void {
    const lines = this.#output.filter(({ lane }) => this.#record.lanes[lane].name.startsWith('machine '));
    const before = faults
      .toReversed()
      .map(({ atUs, lanes }) => lines.findLast((line) => line.atUs <= atUs && lanes.includes(line.lane)));
    for (const line of [...before, ...lines.toReversed()]) if (line !== undefined) this.#add(line);
  }

  #pickAroundFault({ atUs, lanes, stall }: StoryFault): void {
    if (stall !== undefined) {
      const isHeld = (message: MessageRecord | undefined): boolean =>
        message !== undefined &&
        lanes.includes(message.from) &&
        stall.lanes.includes(message.to) &&
        message.sentUs < stall.untilUs &&
        message.endUs > atUs;
      const held = this.#commands.filter(({ request, answer }) => isHeld(request) || isHeld(answer?.message));
      for (const command of held.slice(0, COMMANDS_BEFORE_FAULT)) this.#addInterrupted(command);
      return;
    }
    const earlier = this.#commands.filter(
      ({ request }) => request.sentUs <= atUs && (lanes.includes(request.from) || lanes.includes(request.to)),
    );
    const interrupted = earlier.filter((one) => this.#isWaiting(one, atUs)).slice(-COMMANDS_BEFORE_FAULT);
    for (const command of interrupted.toReversed()) this.#addInterrupted(command);
    // A client's operation already says what it has asked of a node or a machine.
    const isOfProcess = ({ request }: Command): boolean => this.#record.lanes[request.from].kind !== 'client';
    const isToProcess = ({ request }: Command): boolean =>
      lanes.includes(request.to) && !SERVER.test(this.#record.lanes[request.to].name);
    const latest = earlier
      .filter((one) => isOfProcess(one) || isToProcess(one))
      .slice(-COMMANDS_BEFORE_FAULT);
    for (const command of latest) this.#add(command);
    if (interrupted.some((one) => answeredUs(one) === Number.POSITIVE_INFINITY)) return;
    // A process that goes on after a pause acts on what it knew before.
    const next = this.#commands.find(
      (one) => one.request.sentUs > atUs && lanes.includes(one.request.from) && isOfProcess(one),
    );
    this.#addWithRepeats(next, this.#commands);
    this.#addWithRepeats(
      this.#output.find((line) => line.atUs > atUs && lanes.includes(line.lane)),
      this.#output,
    );
  }

  /** False also if the sender or the receiver has crashed since. */
  #isWaiting(command: Command, atUs: number): boolean {
    const { from, to, sentUs } = command.request;
    const hasEnded = (mark: MarkRecord): boolean =>
      mark.kind === 'crash' && mark.atUs > sentUs && mark.atUs < atUs && [from, to].includes(mark.lane);
    return answeredUs(command) > atUs && !this.#record.marks.some(hasEnded);
  }

  /** Adds its retry too. */
  #addInterrupted(command: Command): void {
    this.#add(command);
    if (answeredUs(command) !== Number.POSITIVE_INFINITY) return;
    const kindOf = ({ request }: Command): string => {
      const { kind, name } = this.#record.lanes[request.from];
      // Another worker may take over a job, but no client repeats another's operation.
      return kind === 'client' ? name : name.replace(/\d+$/, '');
    };
    const { from, to, sentUs } = command.request;
    // A protocol sends one text to several machines.
    const isToMachine = this.#record.lanes[to].name.startsWith('machine ');
    // A client's next operation may have the same text, but it is no retry.
    const next = this.#record.operations.find(({ lane, invokedUs }) => lane === from && invokedUs > sentUs);
    const retry = this.#commands
      .slice(this.#commands.indexOf(command) + 1)
      .find(
        (one) =>
          one.text === command.text &&
          kindOf(one) === kindOf(command) &&
          (!isToMachine || one.request.to === to) &&
          one.request.sentUs > sentUs &&
          one.request.sentUs < (next?.invokedUs ?? Number.POSITIVE_INFINITY),
      );
    if (retry === undefined) return;
    this.#add(retry);
    if (retry.request.from === from) this.#retries.add(retry);
  }

  #addWithRepeats(one: Command | MarkRecord | undefined, all: readonly (Command | MarkRecord)[]): void {
    if (one === undefined) return;
    const equal = all.filter(({ text }) => text === one.text);
    for (const each of equal.length <= REPEATS_MAX ? [one, ...equal] : [one]) this.#add(each);
  }

  #add(one: Command | MarkRecord): void {
    if (this.#picked.size < this.#room) this.#picked.add(one);
  }

  #lineOf(one: Command | MarkRecord): TimedLine {
    const { lanes } = this.#record;
    if (!('request' in one))
      return {
        atUs: one.atUs,
        kind: 'output',
        text: `${lanes[one.lane].name} prints: ${shortLine(one.text, 160)}`,
      };
    const sends = `${lanes[one.request.from].name} sends ${this.#retries.has(one) ? 'again ' : ''}to ${receiverOf(one, lanes)}`;
    const text = `${sends}: ${shortLine(one.text, COMMAND_LENGTH_MAX)} ${this.#outcomeOf(one)}`;
    return { atUs: one.request.sentUs, kind: 'command', text };
  }

  #outcomeOf(command: Command): string {
    const { request, answer } = command;
    const { endUs } = this.#record.header;
    const tookUs = answeredUs(command) - request.sentUs;
    const isCutByEnd =
      tookUs > endUs && endUs - request.sentUs < JUST_SENT_US && this.#isWaiting(command, endUs);
    if (isCutByEnd) return '(no answer yet)';
    const short = answer && { ...answer, text: shortLine(answer.text, ANSWER_LENGTH_MAX) };
    const delay = tookUs > SLOW_US && tookUs <= endUs ? ` (after ${(tookUs / 1000).toFixed(0)} ms)` : '';
    return describeOutcome({ ...command, answer: short }) + delay;
  }
}

/** "order 1" is not quoted in "order 12". */
function quotes(message: string, line: string): boolean {
  const at = line.trim().length < 4 ? -1 : message.indexOf(line);
  return at !== -1 && !/\w/.test(`${message[at - 1] ?? ''}${message[at + line.length] ?? ''}`);
}
