/** Seams in memory that cost almost nothing and never fail, so that a count of instructions is the product's own. */
import type { Clock } from '../../src/io/clock.ts';
import type { AppendFile, Disk, ReadFile } from '../../src/io/disk.ts';
import type { Address, Connection, ConnectionHandler, Listener, Network } from '../../src/io/network.ts';

type Task = () => void;

const START_MS = Date.UTC(2026, 0, 1);

/** The event loop of one process. It shares a virtual clock with the others. */
export class Loop implements Clock {
  #tasks: Task[] = [];
  readonly #time: Loops;
  readonly #timers = new Set<{ readonly atMs: number; readonly task: Task }>();

  constructor(time: Loops) {
    this.#time = time;
  }

  monotonicMs = (): number => this.#time.nowMs;
  wallMs = (): number => START_MS + this.#time.nowMs;
  later = (task: Task): void => void this.#tasks.push(task);
  after: Clock['after'] = (delayMs, task) => {
    const timer = { atMs: this.#time.nowMs + delayMs, task };
    this.#timers.add(timer);
    return { cancel: () => void this.#timers.delete(timer) };
  };

  get isBusy(): boolean {
    return this.#tasks.length > 0;
  }

  queueTimers(): void {
    for (const timer of this.#timers)
      if (timer.atMs <= this.#time.nowMs) this.later(() => this.#timers.delete(timer) && timer.task());
  }

  runUntilIdle(): void {
    while (this.#tasks.length > 0) {
      const tasks = this.#tasks;
      this.#tasks = [];
      for (const task of tasks) task();
    }
  }
}

/** Runs the processes in turns, so that a count can be divided among them. */
export class Loops {
  nowMs = 0;
  readonly all: Loop[] = [];
  /** Called after each turn. */
  onTurn: (loop: Loop) => void = () => {};

  add(): Loop {
    this.all.push(new Loop(this));
    return this.all[this.all.length - 1];
  }

  /** Runs tasks until none is left, then lets a millisecond pass. */
  step(): void {
    while (this.all.some((loop) => loop.isBusy)) {
      for (const loop of this.all) {
        if (!loop.isBusy) continue;
        loop.runUntilIdle();
        this.onTurn(loop);
      }
    }
    this.nowMs++;
    for (const loop of this.all) loop.queueTimers();
  }
}

class Pipe implements Connection {
  readonly remote = 'memory:1';
  readonly bufferedBytes = 0;
  handler: ConnectionHandler = { onData() {}, onClose() {} };
  other: Pipe = this;
  readonly #loop: Loop;
  /** What arrived while the pipe was paused. */
  #held: Uint8Array[] | null = null;
  #isClosed = false;

  constructor(loop: Loop) {
    this.#loop = loop;
  }

  write(bytes: Uint8Array): boolean {
    this.other.#loop.later(() => this.other.#receive(bytes));
    return true;
  }

  pause(): void {
    this.#held ??= [];
  }

  resume(): void {
    this.#loop.later(() => {
      const held = this.#held ?? [];
      this.#held = null;
      for (const bytes of held) this.#receive(bytes);
    });
  }

  close(): void {
    for (const end of [this, this.other]) end.#loop.later(() => end.#end());
  }

  destroy(): void {
    this.close();
  }

  #receive(bytes: Uint8Array): void {
    if (this.#held !== null) this.#held.push(bytes);
    else if (!this.#isClosed) this.handler.onData(bytes);
  }

  #end(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.handler.onClose(null);
  }
}

/** The listeners of all processes, by port. */
export type Ports = Map<number, { readonly loop: Loop; readonly accept: (connection: Connection) => void }>;

export class MemoryNetwork implements Network {
  readonly #loop: Loop;
  readonly #ports: Ports;

  constructor(loop: Loop, ports: Ports) {
    this.#loop = loop;
    this.#ports = ports;
  }

  listen({ port }: Address, accept: (connection: Connection) => void): Listener {
    this.#ports.set(port, { loop: this.#loop, accept });
    return { port, close: () => void this.#ports.delete(port) };
  }

  connect({ port }: Address, handler: ConnectionHandler): Connection {
    const listener = this.#ports.get(port);
    const [near, far] = [new Pipe(this.#loop), new Pipe(listener?.loop ?? this.#loop)];
    [near.other, far.other, near.handler] = [far, near, handler];
    if (listener === undefined) this.#loop.later(() => handler.onClose(new Error('nobody listens')));
    listener?.loop.later(() => {
      listener.accept(far);
      this.#loop.later(() => handler.onOpen?.());
    });
    return near;
  }
}

interface Contents {
  bytes: Uint8Array;
  size: number;
}

class MemoryFile implements AppendFile, ReadFile {
  readonly path: string;
  position: number;
  readonly #contents: Contents;
  readonly #loop: Loop;

  constructor(loop: Loop, path: string, contents: Contents, position: number) {
    this.#loop = loop;
    this.path = path;
    this.#contents = contents;
    this.position = position;
  }

  get size(): number {
    return this.#contents.size;
  }

  get mapped(): Uint8Array {
    return this.view(0, this.size);
  }

  view(offset: number, length: number): Uint8Array {
    return this.#contents.bytes.subarray(offset, offset + length);
  }

  append(bytes: Uint8Array): void {
    const contents = this.#contents;
    const end = this.position + bytes.length;
    if (end > contents.bytes.length) {
      const larger = new Uint8Array(2 * end);
      larger.set(contents.bytes);
      contents.bytes = larger;
    }
    contents.bytes.set(bytes, this.position);
    this.position = end;
    contents.size = Math.max(contents.size, end);
  }

  sync(done: (error: null) => void): void {
    this.#loop.later(() => done(null));
  }

  truncate(size: number): void {
    this.#contents.size = size;
    this.position = Math.min(this.position, size);
  }

  close(): void {}
}

export class MemoryDisk implements Disk {
  readonly #loop: Loop;
  /** A directory has no contents. */
  readonly #entries = new Map<string, Contents | null>();

  constructor(loop: Loop) {
    this.#loop = loop;
  }

  list(directory: string): string[] {
    const inside = [...this.#entries.keys()].filter((path) => path.startsWith(`${directory}/`));
    return [...new Set(inside.map((path) => path.slice(directory.length + 1).split('/')[0]))].sort();
  }

  exists(path: string): boolean {
    return this.#entries.has(path);
  }

  makeDirectory(path: string): void {
    this.#entries.set(path, null);
  }

  open(path: string): MemoryFile {
    return this.openAppend(path, 0);
  }

  create(path: string): MemoryFile {
    this.#entries.set(path, { bytes: new Uint8Array(0), size: 0 });
    return this.open(path);
  }

  openAppend(path: string, position: number): MemoryFile {
    return new MemoryFile(this.#loop, path, this.#contentsOf(path), position);
  }

  preallocate(path: string, size: number, done: (error: null) => void): void {
    this.#entries.set(path, { bytes: new Uint8Array(size), size });
    this.#loop.later(() => done(null));
  }

  rename(from: string, to: string): void {
    this.link(from, to);
    this.remove(from);
  }

  remove(path: string): void {
    this.#entries.delete(path);
  }

  link(from: string, to: string): void {
    this.#entries.set(to, this.#contentsOf(from));
  }

  renameDirectory(from: string, to: string): void {
    for (const [path, contents] of [...this.#entries]) {
      if (path !== from && !path.startsWith(`${from}/`)) continue;
      this.#entries.delete(path);
      this.#entries.set(to + path.slice(from.length), contents);
    }
  }

  removeDirectory(path: string): void {
    this.remove(path);
  }

  syncDirectory(_path: string, done: (error: null) => void): void {
    this.#loop.later(() => done(null));
  }

  #contentsOf(path: string): Contents {
    const contents = this.#entries.get(path);
    if (!contents) throw new Error(`no file ${path}`);
    return contents;
  }
}
