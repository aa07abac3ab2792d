/** A `Probe` that builds the record of a run. It works on copies and never influences the world. */
import type { Operation } from '../check/history.ts';
import { describeFault, type FaultAction } from '../database/world/faults/faults.ts';
import { DiskLog } from './disk_log.ts';
import { wrongAnswerIn } from './evidence.ts';
import { MessageLog } from './message_log.ts';
import { NodeLog } from './node_log.ts';
import { describeAnswer, describeOperation, isWriting } from './operation_label.ts';
import { PartitionLog } from './partitions.ts';
import type { ObservedNode, Probe } from './probe.ts';
import {
  type Header,
  type Lane,
  type MarkKind,
  type MarkRecord,
  type MessageRecord,
  type OperationRecord,
  RECORD_FORMAT,
  type RunRecord,
  type SpanKind,
} from './record.ts';
import { SpanLog } from './span_log.ts';

export interface RecorderTopology {
  readonly nodes: number;
  /** The servers of a user's lab. Their lanes follow those of the nodes. */
  readonly machines?: number;
  /** The nodes of a lab's standby, and then the host names of its processes. Their lanes follow those of the machines. */
  readonly standby?: number;
  readonly processes?: readonly string[];
  readonly clients: number;
}

/** Facts about the run that no probe event carries. */
export interface Ending {
  readonly seed: string;
  readonly commit: string | null;
  readonly replay: string;
  readonly check: string | null;
  readonly message: string | null;
  readonly hash: string;
  readonly figures: Readonly<Record<string, number>>;
  readonly options: object;
  /** The clients' operations, except refused ones. */
  readonly operations: readonly Operation[];
}

interface GivenUp {
  readonly operation: Operation;
  readonly outcome: 'unknown' | 'refused';
  readonly atUs: number;
}

const WORLD = 0;
const MESSAGE_LENGTH_MAX = 200;
const NODE_ENDS: ReadonlySet<string> = new Set(['crash', 'kill', 'exit']);

export class Recorder implements Probe {
  readonly #lanes: readonly Lane[];
  readonly #nodes: number;
  readonly #servers: number;
  readonly #namedLanes: ReadonlyMap<string, number>;
  readonly #marks: MarkRecord[] = [];
  readonly #spans = new SpanLog();
  readonly #messages: MessageLog;
  readonly #nodeLog: NodeLog;
  readonly #diskLog: DiskLog;
  readonly #givenUp = new Map<number, GivenUp>();
  #offending: readonly Operation[] = [];
  readonly #partitions = new PartitionLog(WORLD);
  #nowUs: () => number = () => 0;

  constructor({ nodes, machines = 0, standby = 0, processes = [], clients }: RecorderTopology) {
    this.#nodes = nodes;
    const named = [...oneTo(standby).map((number) => `standby${number}`), ...processes];
    this.#servers = nodes + machines + named.length;
    this.#namedLanes = new Map(named.map((name, at) => [name, nodes + machines + at + 1]));
    this.#lanes = [
      { kind: 'world', number: 0, name: 'world' },
      ...oneTo(nodes).map((number) => ({ kind: 'node' as const, number, name: `node ${number}` })),
      ...oneTo(machines).map((number) => ({ kind: 'node' as const, number, name: `machine ${number}` })),
      ...oneTo(standby).map((number) => ({ kind: 'node' as const, number, name: `standby ${number}` })),
      ...processes.map((name, at) => ({ kind: 'node' as const, number: at + 1, name })),
      ...oneTo(clients).map((number) => ({ kind: 'client' as const, number, name: `client ${number}` })),
    ];
    this.#messages = new MessageLog((host) => this.#laneOf(host));
    const mark = (lane: number, kind: MarkKind, text: string): void => this.#mark(lane, kind, text);
    this.#nodeLog = new NodeLog(this.#spans, mark);
    this.#diskLog = new DiskLog(this.#spans, mark);
  }

  onStart(nowUs: () => number): void {
    this.#nowUs = nowUs;
    this.#phase('storm');
  }

  onSend(connection: number, route: string, bytes: Uint8Array): void {
    this.#messages.onSend(this.#nowUs(), connection, route, bytes);
  }

  onArrive(connection: number, route: string, byteCount: number, receiver: 'open' | 'closed'): void {
    const fate = receiver === 'open' ? 'arrived' : 'unheard';
    this.#messages.onArrive(this.#nowUs(), connection, route, byteCount, fate);
  }

  onLost(connection: number, route: string, keptBytes: number): void {
    this.#messages.onLost(this.#nowUs(), connection, route, keptBytes);
  }

  onEvent(label: string, name: string | null, a: number, b: number): void {
    const space = label.indexOf(' ');
    const first = space === -1 ? label : label.slice(0, space);
    if (space === -1) {
      this.#onNote(first, name, a);
    } else if (/^(node|machine|standby)\d/.test(first)) {
      this.#diskLog.onEvent(this.#nowUs(), this.#laneOf(first), label.slice(space + 1), name, a, b);
    } else {
      this.#onNetworkEvent(first, label.slice(space + 1), a);
    }
  }

  onFault(fault: FaultAction, text = describeFault(fault)): void {
    const lane = 'node' in fault ? fault.node : WORLD;
    const isShownOtherwise = ['crash', 'kill', 'boot'].includes(fault.kind);
    if (!isShownOtherwise) this.#mark(lane, 'fault', text);
    switch (fault.kind) {
      case 'pause':
        if (lane > this.#servers || this.#nodeLog.isUp(lane)) this.#openFault(lane, 'paused', text);
        return;
      case 'resume':
        this.#closeFault(lane, 'paused');
        return;
      case 'freeze':
        this.#openFault(lane, 'frozen', text);
        return;
      case 'thaw':
        this.#closeFault(lane, 'frozen');
        return;
      case 'slow-cpu':
        this.#closeFault(lane, 'slow-cpu');
        if (fault.taskUs > 0) this.#openFault(lane, 'slow-cpu', text);
        return;
      case 'slow-disk':
        this.#closeFault(lane, 'slow-disk');
        if (fault.factor > 1) this.#openFault(lane, 'slow-disk', text);
        return;
      case 'disk-hangs':
      case 'disk-crawls':
      case 'disk-recovers':
        this.#closeFault(lane, 'slow-disk');
        if (fault.kind !== 'disk-recovers') this.#openFault(lane, 'slow-disk', text);
        return;
      case 'drift':
        this.#closeFault(lane, 'drift');
        if (fault.ppm !== 0) this.#openFault(lane, 'drift', text);
        return;
      case 'slow-network':
        this.#closeFault(WORLD, 'slow-network');
        if (fault.longTailPermille > 0) this.#openFault(WORLD, 'slow-network', text);
        return;
      default:
    }
  }

  /** A fault that only labs have, or what one has caused. */
  onOtherFault(lane: number, text: string): void {
    this.#mark(lane, 'fault', text);
  }

  onNode(id: number, node: ObservedNode): void {
    this.#nodeLog.onNode(this.#nowUs(), id, node.replica.raft);
  }

  onUp(id: number): void {
    this.#nodeLog.onUp(this.#nowUs(), id);
  }

  onLog(id: number, level: string, event: string, fields: Readonly<Record<string, unknown>>): void {
    const rest = Object.entries(fields).map(([name, value]) => ` ${name}=${JSON.stringify(value)}`);
    this.#mark(id, 'log', `${level}: ${event}${rest.join('')}`);
  }

  onGivenUp(operation: Operation, outcome: 'unknown' | 'refused'): void {
    this.#givenUp.set(operation.id, { operation, outcome, atUs: this.#nowUs() });
  }

  onOffending(operations: readonly Operation[]): void {
    this.#offending = operations;
  }

  /** The evidence of the failed check. */
  get offending(): readonly Operation[] {
    return this.#offending;
  }

  /** The lane of the node that gave the wrong answer, or null. */
  get answeringLane(): number | null {
    const answer = wrongAnswerIn(this.#offending);
    if (answer === undefined) return null;
    // After a retry, that is not the node that was asked first.
    const reply = this.#messages
      .since(answer.invokedAt, this.#nowUs())
      .findLast(
        ({ to, isReply, endUs }) =>
          isReply && to === this.#servers + answer.client && endUs === answer.returnedAt,
      );
    return reply?.from ?? null;
  }

  /** The record from `fromUs` until now, without its header. The recording goes on. */
  since(fromUs: number, operations: readonly Operation[]): Omit<RunRecord, 'format' | 'header'> {
    const nowUs = this.#nowUs();
    const messages = this.#messages.since(fromUs, nowUs);
    const cuts = this.#partitions.finish(nowUs).filter(({ toUs }) => toUs >= fromUs);
    return {
      lanes: this.#lanes,
      messages,
      spans: [...this.#spans.since(fromUs, nowUs), ...cuts].sort((a, b) => a.fromUs - b.fromUs),
      marks: this.#marks.slice(this.#marks.findLastIndex(({ atUs }) => atUs < fromUs) + 1),
      operations: this.#operations(operations, messages, nowUs).filter(({ endUs }) => endUs >= fromUs),
    };
  }

  /** Ends the record; the recorder must not be used any more. */
  finish(ending: Ending): RunRecord {
    const endUs = this.#nowUs();
    const { operations, ...rest } = ending;
    const named = Number(/\bnode (\d+)/i.exec(rest.message?.split('\n')[0] ?? '')?.[1]);
    const suspect = this.answeringLane ?? (named >= 1 && named <= this.#nodes ? named : null);
    const header: Header = { ...rest, endUs, ...(suspect !== null && { suspect }) };
    if (header.check !== null) {
      const [firstLine = ''] = (header.message ?? '').split('\n');
      this.#mark(WORLD, 'failure', `${header.check}: ${firstLine.slice(0, MESSAGE_LENGTH_MAX)}`);
    }
    const messages = this.#messages.finish(endUs);
    return {
      format: RECORD_FORMAT,
      header,
      lanes: this.#lanes,
      messages,
      spans: [...this.#spans.finish(endUs), ...this.#partitions.finish(endUs)].sort(
        (a, b) => a.fromUs - b.fromUs || a.toUs - b.toUs,
      ),
      marks: this.#marks,
      operations: this.#operations(operations, messages, endUs),
    };
  }

  #onNote(label: string, name: string | null, node: number): void {
    const nowUs = this.#nowUs();
    if (label === 'boot') {
      this.#nodeLog.onBoot(nowUs, node);
    } else if (NODE_ENDS.has(label)) {
      // A lab's process gives its exit code after its name.
      this.#nodeLog.onEnd(nowUs, node, label, / code \d+$/.exec(name ?? '')?.[0]);
    } else if (label === 'calm' || label === 'blackout') {
      // All faults end when this phase begins.
      this.#spans.closeAll(nowUs, ({ kind }) => isFaultKind(kind));
      this.#phase(label);
    } else if (label === 'phase') {
      this.#phase(name ?? '');
    } else if (label === 'print') {
      this.#mark(node, 'output', name ?? '');
    } else if (label === 'signal') {
      this.#mark(node, 'fault', `gets ${name}`);
    } else if (label === 'disk-crash') {
      const lane = this.#nodeLog.lastEnded;
      if (lane !== null) this.#mark(lane, 'disk', describeCrashShape(name ?? ''));
    } else if (label.startsWith('disk-')) {
      this.#mark(WORLD, 'disk', `${label} ${name ?? ''}`);
    }
  }

  #onNetworkEvent(what: string, route: string, connection: number): void {
    const [from = '', to = ''] = route.split('>');
    if (what === 'block' || what === 'unblock') {
      const nowUs = this.#nowUs();
      if (what === 'block') this.#partitions.onBlock(nowUs, from, to);
      else this.#partitions.onUnblock(nowUs, from, to);
    } else if (what === 'connect' || what === 'accept' || what === 'reset') {
      const lane = what === 'accept' ? this.#laneOf(to) : this.#laneOf(from);
      const text = {
        connect: `connects to ${to}`,
        accept: `accepts ${from}`,
        reset: `connection with ${to} breaks`,
      };
      this.#mark(lane, 'connection', `${text[what]} (#${connection})`);
    }
  }

  #phase(name: string): void {
    this.#spans.open(this.#nowUs(), 'phase', { lane: WORLD, kind: 'phase', term: 0, text: name });
  }

  #openFault(lane: number, kind: SpanKind, text: string): void {
    const key = faultKey(lane, kind);
    if (!this.#spans.isOpen(key)) this.#spans.open(this.#nowUs(), key, { lane, kind, term: 0, text });
  }

  #closeFault(lane: number, kind: SpanKind): void {
    this.#spans.close(this.#nowUs(), faultKey(lane, kind));
  }

  #mark(lane: number, kind: MarkKind, text: string): void {
    this.#marks.push({ lane, kind, atUs: this.#nowUs(), text });
  }

  #laneOf(host: string): number {
    const [, role, number] = /^(node|machine|client)(\d+)$/.exec(host) ?? [];
    // Any other host is a lab's standby or process, or an operator.
    if (role === undefined) return this.#namedLanes.get(host) ?? WORLD;
    const lane = Number(number) + (role === 'node' ? 0 : role === 'machine' ? this.#nodes : this.#servers);
    // A short scenario's drivers have no lanes.
    return lane < this.#lanes.length ? lane : WORLD;
  }

  #operations(
    operations: readonly Operation[],
    messages: readonly MessageRecord[],
    endUs: number,
  ): OperationRecord[] {
    const requests = requestsByLane(messages);
    const offending = new Set(this.#offending.map(({ id }) => id));
    const refused = [...this.#givenUp.values()].filter(({ outcome }) => outcome === 'refused');
    return [...operations, ...refused.map(({ operation }) => operation)]
      .sort((a, b) => a.invokedAt - b.invokedAt || a.id - b.id)
      .map((operation) => {
        const lane = this.#servers + operation.client;
        const givenUp = this.#givenUp.get(operation.id);
        const { invokedAt, returnedAt } = operation;
        const until = returnedAt ?? givenUp?.atUs ?? endUs;
        return {
          lane,
          node: firstReceiver(requests.get(lane) ?? [], invokedAt, until),
          key: operation.key,
          isWrite: isWriting(operation),
          text: describeOperation(operation),
          answer: describeAnswer(operation),
          invokedUs: invokedAt,
          endUs: until,
          outcome: returnedAt !== null ? ('ok' as const) : (givenUp?.outcome ?? ('unknown' as const)),
          isOffending: offending.has(operation.id),
        };
      });
  }
}

function requestsByLane(messages: readonly MessageRecord[]): Map<number, MessageRecord[]> {
  const byLane = new Map<number, MessageRecord[]>();
  for (const message of messages) {
    if (message.kind !== 'client' || message.isReply) continue;
    const requests = byLane.get(message.from);
    if (requests === undefined) byLane.set(message.from, [message]);
    else requests.push(message);
  }
  return byLane;
}

/** The node that received the first request sent in this interval. */
function firstReceiver(requests: readonly MessageRecord[], fromUs: number, toUs: number): number | null {
  let low = 0;
  let high = requests.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (requests[middle].sentUs < fromUs) low = middle + 1;
    else high = middle;
  }
  const request = requests[low];
  return request === undefined || request.sentUs > toUs ? null : request.to;
}

const CRASH_SHAPES: Readonly<Record<string, string>> = {
  'lose-all': 'all that was not synced is lost',
  'keep-all': 'what was not synced has reached the disk anyway',
  'keep-prefix': 'what was not synced is lost from some point on',
  'keep-any': 'each sector that was not synced may be lost or torn',
};

/** @param shapes That of the contents, and perhaps another of the names. */
function describeCrashShape(shapes: string): string {
  return CRASH_SHAPES[shapes.split(',')[0]] ?? 'all that was not synced is torn';
}

function isFaultKind(kind: SpanKind): boolean {
  return ['paused', 'slow-network', 'slow-cpu', 'slow-disk', 'drift', 'frozen'].includes(kind);
}

function faultKey(lane: number, kind: SpanKind): string {
  return `${kind} ${lane}`;
}

function oneTo(count: number): number[] {
  return Array.from({ length: count }, (_none, at) => at + 1);
}
