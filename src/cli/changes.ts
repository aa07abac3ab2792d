/** `envelopedb changes`: runs a change stream until a signal, an error, or the end that `--once` or `--finish` asks for. */
import { parseHost } from '../base/address.ts';
import { counted } from '../base/counted.ts';
import { EnvelopeError } from '../base/errors.ts';
import { Goal } from '../changes/goal.ts';
import { openDirectory } from '../changes/open_directory.ts';
import { type OpenSource, openNoSource } from '../changes/open_source.ts';
import { ReaderGone } from '../changes/output_target.ts';
import { RedisTarget } from '../changes/redis/redis_target.ts';
import type { StreamDirectory } from '../changes/stream_directory.ts';
import { describeSwitch, StreamRun } from '../changes/stream_run.ts';
import type { Target } from '../changes/target.ts';
import { utf8 } from '../codec/bytes.ts';
import { NodeClock } from '../io/node/clock.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { NodeRandom } from '../io/node/random.ts';
import { runToEnd } from '../io/node/run_to_end.ts';
import { ThreadRunBuilder } from '../threads/thread_run_builder.ts';
import { listOf, UsageError, type Values } from './args.ts';
import { ChangesReport } from './changes_report.ts';
import { chooseTarget, includedOf } from './changes_target.ts';
import { NOT_ALL_COPIED } from './exit_status.ts';
import { openFollowerSource } from './follower_source.ts';
import { given, givenPath } from './given.ts';
import { allocateYoung, keepObjectsFast, spaceOutCollections } from './heap.ts';
import { guardMemory } from './memory_guard.ts';
import { localTime, parseTime } from './moment_time.ts';
import { accessOf } from './security_flags.ts';

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;
/** After a signal, the current moment gets this long to reach the target. Docker waits for 10 s. */
const STOP_MS = 8000;
/** A write that a reader does not take, or a connection that hangs, would keep the process alive. */
const EXIT_MS = 500;
const INTERRUPTED = 130;

export async function runChanges(address: string, values: Values): Promise<void> {
  if (values.force === true && values.finish !== true) throw new UsageError('--force needs --finish');
  spaceOutCollections();
  keepObjectsFast();
  allocateYoung();
  const stopGuard = guardMemory({ isPressed: false }, () => ({
    bytes: Number(values['memory-bytes']),
    apartBytes: 0,
  }));
  const command = new ChangesCommand(address, values);
  const onSignal = (): void => command.onSignal();
  for (const signal of SIGNALS) process.on(signal, onSignal);
  try {
    await command.run();
  } finally {
    for (const signal of SIGNALS) process.off(signal, onSignal);
    stopGuard();
    setTimeout(() => process.exit(), EXIT_MS).unref();
  }
}

class ChangesCommand {
  readonly #address: string;
  readonly #values: Values;
  readonly #report: ChangesReport;
  readonly #clock = new NodeClock();
  readonly #ending = new AbortController();
  readonly #endsByItself: boolean;
  #target: Target | null = null;
  #run: StreamRun | null = null;
  #isFollowing = false;
  #isSignalled = false;

  constructor(address: string, values: Values) {
    this.#address = address;
    this.#values = values;
    this.#report = new ChangesReport(String(values.to));
    this.#report.stream = () => this.#run?.stream ?? null;
    this.#endsByItself = values.once === true || values.finish === true;
  }

  async run(): Promise<void> {
    const [values, report, { signal }] = [this.#values, this.#report, this.#ending];
    const chosen = chooseTarget(values);
    const startMs = this.#startMs();
    const data = values.data === '' ? null : givenPath(String(values.data));
    const directory = await openDirectory(data, chosen.sort);
    let source: OpenSource | null = null;
    try {
      const stage = RedisTarget.stageIn(directory);
      if (values.finish === true && stage === null)
        throw new UsageError(`--finish ends a stream to Redis, and ${data} has none: name its directory`);
      if (values.finish !== true && (stage ?? 'following') !== 'following')
        throw new UsageError(`${data} has a stream that --finish has ended: repeat that, or begin anew`);
      if (stage === 'ending' || stage === 'finished') source = openNoSource('leave');
      else
        source = values.force === true ? openNoSource('apply') : await this.#openSource(directory, startMs);
      await this.#listen();
      const onTrouble = (error: Error | null): void => report.target.note(error);
      const onProgress = (keys: number): void =>
        report.progress.note(`setting the expiries: ${counted(keys, 'key')}`);
      const target = await chosen.open({
        directory,
        clock: this.#clock,
        random: new NodeRandom(),
        signal,
        onTrouble,
        onProgress,
        warn: (text) => report.say(text),
      });
      this.#target = target;
      if (stage !== 'finished') await this.#follow(source, directory, target);
      if (this.#isSignalled) this.#onInterrupted();
      else if (target instanceof RedisTarget) await this.#conclude(target);
    } catch (error) {
      if (signal.aborted) {
        if (data !== null && this.#run?.stream?.events)
          report.say('stopped before the target has confirmed: the next run repeats some events');
        this.#onInterrupted();
      } else if (!(error instanceof ReaderGone)) throw explained(error);
    } finally {
      report.progress.end();
      this.#target?.close();
      source?.close();
      directory.close();
    }
  }

  onSignal(): void {
    const isGraceful = !this.#isSignalled && this.#report.target.text === null && this.#values.data !== '';
    this.#isSignalled = true;
    if (isGraceful && this.#isFollowing) {
      this.#run?.stop();
      setTimeout(() => this.#ending.abort(), STOP_MS).unref();
    } else this.#ending.abort();
  }

  #onInterrupted(): void {
    if (!this.#endsByItself) return;
    this.#report.say('interrupted before the end: run the same command again');
    process.exitCode = INTERRUPTED;
  }

  async #follow(source: OpenSource, directory: StreamDirectory, target: Target): Promise<void> {
    const [values, report] = [this.#values, this.#report];
    const goal = new Goal(source, target instanceof RedisTarget ? 'ignore' : 'wait');
    const run = new StreamRun({
      source: source.source,
      directory,
      target,
      filter: {
        buckets: listOf(values.bucket).map((name) => name.trim()),
        prefixes: listOf(values.prefix).map(utf8),
      },
      included: includedOf(values),
      start: String(values.from).trim() === 'snapshot' ? 'snapshot' : 'changes',
      signal: this.#ending.signal,
      memoryBytes: Number(values['memory-bytes']),
      clock: this.#clock,
      compressions: nodeCompressions,
      tuning: { runBuilder: new ThreadRunBuilder('auto') },
      onEvent: report.onEvent,
      onSwitch: (done) => report.say(describeSwitch(done)),
      onStep: (step, stream) => report.onStep(step, stream),
      ...(this.#endsByItself && { isDone: (stream) => goal.isReached(stream) }),
    });
    this.#run = run;
    this.#isFollowing = true;
    await runToEnd(run.run());
    this.#isFollowing = false;
    const { stream } = run;
    if (stream?.follower.moment)
      report.say(
        `wrote ${counted(stream.events, 'event')}, up to ${localTime(stream.follower.moment.timeMs)}`,
      );
    if (goal.halves.length === 0 || this.#isSignalled) return;
    const names = goal.halves.map((txn) => `${stream?.follower.moment?.history}:${txn}`);
    report.say(`the source ends before all shards have written their parts of: ${names.join(' ')}`);
    process.exitCode = NOT_ALL_COPIED;
  }

  async #conclude(redis: RedisTarget): Promise<void> {
    const report = this.#report;
    if (this.#values.finish === true) {
      await runToEnd(redis.finish());
      report.say('finished: Redis is no longer kept in step');
    }
    if (redis.omissions.length === 0) return;
    report.say(['not everything was copied; the first of each sort:', ...redis.omissions].join('\n  '));
    process.exitCode = NOT_ALL_COPIED;
  }

  /** Infinite unless `--from` is a time. */
  #startMs(): number {
    const from = String(this.#values.from).trim();
    if (from === 'snapshot' || from === 'now') return Infinity;
    const { ms, assumedZone } = parseTime(from, { nowMs: Date.now(), zone: process.env.TZ });
    if (assumedZone)
      this.#report.say(`'${from}' names no zone, and is read in ${assumedZone}: ${localTime(ms)}`);
    return ms;
  }

  #openSource(directory: StreamDirectory, startMs: number): Promise<OpenSource> {
    const values = this.#values;
    const life = values.data === '' ? 'temporary' : this.#endsByItself ? 'resumable' : 'permanent';
    return openFollowerSource({
      address: this.#address,
      access: () => accessOf(values),
      bytesPerSecond: Number(values['bytes-per-second']),
      history: String(values.history),
      encryptionKeyFile: String(values['encryption-key-file']),
      startMs,
      reportAs: { use: 'changes', name: String(values.name).trim() || directory.name, life },
    });
  }

  async #listen(): Promise<void> {
    const port = Number(this.#values['admin-port']);
    if (port === 0) return;
    const host = given('--admin-host', parseHost(String(this.#values['admin-host'])));
    const { changesAdminPort } = await import('./changes_admin.ts');
    const refusals = (): number => (this.#target instanceof RedisTarget ? this.#target.refusals : 0);
    await changesAdminPort(this.#report, refusals).listen({ host, port });
  }
}

function explained(error: unknown): unknown {
  if (error instanceof EnvelopeError && error.code === 'WRONG_KEY')
    error.message += ' (--encryption-key-file)';
  return error;
}
