/**
 * Reports to the meter how long flushes and compactions go without progress. Their thread has its own disk object, so the
 * main thread can observe only their step counts.
 */
import type { RunBuilder, StartedBuild } from '../../../lsm/run_builder.ts';
import type { SyncMeter, Wait } from './sync_meter.ts';

interface Progress {
  steps: number;
  /** Measures the time until the build's next progress. Null until the builder thread has started. */
  wait: Wait | null;
}

export class MeteredBuilder implements RunBuilder {
  readonly #builder: RunBuilder;
  readonly #meter: SyncMeter;
  readonly #builds = new Map<StartedBuild, Progress>();
  /** The thread has completed a step. Its start-up time must not count against the disk. */
  #hasRun = false;

  constructor(builder: RunBuilder, meter: SyncMeter) {
    this.#builder = builder;
    this.#meter = meter;
  }

  prepare(): void {
    this.#builder.prepare();
  }

  build(...[order, done]: Parameters<RunBuilder['build']>): StartedBuild {
    const build = this.#builder.build(order, (outcome) => {
      this.#end(build);
      done(outcome);
    });
    this.#builds.set(build, { steps: 0, wait: null });
    this.poll();
    return {
      get steps(): number {
        return build.steps;
      },
      stop: () => {
        this.#end(build);
        build.stop();
      },
    };
  }

  /** Checks the progress of each build. */
  poll(): void {
    for (const [{ steps }, progress] of this.#builds) {
      this.#hasRun ||= steps > 0;
      if (!this.#hasRun || (progress.wait !== null && steps === progress.steps)) continue;
      if (progress.wait !== null) this.#meter.endBackground(progress.wait);
      progress.steps = steps;
      progress.wait = this.#meter.beginBackground();
    }
  }

  #end(build: StartedBuild): void {
    this.#hasRun ||= build.steps > 0;
    const wait = this.#builds.get(build)?.wait ?? null;
    if (wait !== null) this.#meter.endBackground(wait);
    this.#builds.delete(build);
  }
}
