/** The globals `process` and `console`. Whatever would differ between two runs has a fixed value. */
import { Console } from 'node:console';
import { EventEmitter } from 'node:events';
import { Readable, Writable } from 'node:stream';
import type { OverlayDisk } from '../overlay_disk.ts';
import type { EventLoop } from './event_loop.ts';
import { type Callback, callbackOf, defineLazily, fieldsFrom, refusals, systemError } from './overlay.ts';
import type { ThreadStart } from './thread_start.ts';
import { hrtimeOf } from './time.ts';

export interface Exit {
  readonly code: number;
  /** The error that nobody caught. */
  readonly uncaught?: unknown;
  /** Explains a native addon that was refused while the process started, which may be why it has failed. */
  readonly advice?: string | undefined;
}

export type Print = (stream: 'stdout' | 'stderr', bytes: Uint8Array) => void;

export interface Launch {
  readonly file: string;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** The files that replace modules, by a module's name or path. */
  readonly modules: ReadonlyMap<string, string>;
  /** Only a worker thread has it. */
  readonly thread?: ThreadStart;
  /** The ports of other programs on the host. */
  readonly takenPorts: readonly number[];
  readonly disk: OverlayDisk;
  /** The ids that processes have had on the host. None repeats, or a dead process's lock file would seem held. */
  readonly pids: Set<number>;
}

export interface ProcessCalls {
  readonly print: Print;
  readonly exit: (code?: number) => void;
  readonly signal: (name: string) => void;
}

export type ProcessObject = EventEmitter &
  Pick<NodeJS.Process, 'exitCode'> &
  Record<'stdout' | 'stderr', Writable> & { emitWarning(warning: Error): void };

const SHARED = [
  'allowedNodeEnvironmentFlags',
  'arch',
  'argv0',
  'config',
  'cwd',
  'execPath',
  'features',
  'getegid',
  'geteuid',
  'getgid',
  'getuid',
  'platform',
  'release',
  'version',
  'versions',
];
const PARENT_PID = 1;
export const MEMORY_BYTES = 64 * 1024 * 1024;

export function processOf(
  loop: EventLoop,
  launch: Launch,
  { print, exit, signal }: ProcessCalls,
): ProcessObject {
  const startMs = loop.read('monotonicMs');
  const drawnPid = loop.environment.random.between(100, 32_767);
  const pid = launch.thread?.inherited.pid ?? takePid(launch.pids, drawnPid);
  const env = new Proxy(
    { ...launch.env },
    { set: (all, name, value) => Reflect.set(all, name, String(value)) },
  );
  const memoryUsage = () =>
    fieldsFrom(['rss', 'heapTotal', 'heapUsed', 'external', 'arrayBuffers'], () => MEMORY_BYTES);
  const own = Object.assign(new EventEmitter(), {
    ...fieldsFrom(SHARED, (name) => Reflect.get(process, name)),
    ...refusals(loop, 'process.', ['binding', 'chdir', 'dlopen', 'execve', 'setgid', 'setuid']),
    [Symbol.toStringTag]: 'process',
    title: 'node',
    pid,
    ppid: PARENT_PID,
    env,
    argv: [process.execPath, launch.file, ...launch.args],
    execArgv: [],
    exitCode: undefined,
    stdout: outputStream(1, (bytes) => print('stdout', bytes)),
    stderr: outputStream(2, (bytes) => print('stderr', bytes)),
    hrtime: hrtimeOf(loop),
    uptime: () => (loop.read('monotonicMs') - startMs) / 1000,
    memoryUsage: Object.assign(memoryUsage, { rss: () => MEMORY_BYTES }),
    cpuUsage: () => ({ user: 0, system: 0 }),
    resourceUsage: () => fieldsFrom(Object.keys(process.resourceUsage()), () => 0),
    getActiveResourcesInfo: () => [],
    umask: () => 0o22,
    setSourceMapsEnabled() {},
    exit,
    abort: () => exit(134),
    nextTick(task: Callback, ...args: unknown[]): void {
      callbackOf(task);
      process.nextTick(() => loop.isAlive && task(...args));
    },
    kill(target: number, name: string | number = 'SIGTERM'): true {
      if (name === 0) {
        if (target !== pid && target !== PARENT_PID) throw systemError('kill', 'ESRCH');
      } else if (target === pid) signal(String(name));
      else loop.refuse('process.kill for another process');
      return true;
    },
    emitWarning(warning: string | Error, type: string | { type?: string } = {}): void {
      const name = (typeof type === 'string' ? type : type.type) ?? 'Warning';
      const error = typeof warning === 'string' ? Object.assign(new Error(warning), { name }) : warning;
      own.stderr.write(`(node:${pid}) ${error}\n`);
      process.nextTick(() => own.emit('warning', error));
    },
  });
  defineLazily(own, 'stdin', () => Readable.from([]));
  return Object.assign(own, launch.thread?.inherited);
}

function takePid(taken: Set<number>, from: number): number {
  let pid = from;
  while (taken.has(pid)) pid++;
  taken.add(pid);
  return pid;
}

function outputStream(fd: number, take: (bytes: Uint8Array) => void): Writable {
  const write = (bytes: Uint8Array, _encoding: string, done: () => void): void => {
    take(bytes);
    done();
  };
  return Object.assign(new Writable({ write }), { fd });
}

export function consoleOf(loop: EventLoop, { stdout, stderr }: ProcessObject): Console {
  const own = new Console({ stdout, stderr, colorMode: false });
  const started = new Map<string, number>();
  const timeLog = (label = 'default', ...rest: unknown[]): void => {
    const startMs = started.get(label);
    if (startMs !== undefined)
      own.log('%s: %sms', label, (loop.read('monotonicMs') - startMs).toFixed(3), ...rest);
  };
  return Object.assign(own, {
    Console,
    time: (label = 'default') => void started.set(label, loop.read('monotonicMs')),
    timeLog,
    timeEnd(label = 'default'): void {
      timeLog(label);
      started.delete(label);
    },
  });
}
