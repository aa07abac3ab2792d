/** `Date`, `node:perf_hooks` and `process.hrtime`, on a process's clock. */
import { File } from 'node:buffer';
import perfHooks from 'node:perf_hooks';
import type { EventLoop } from './event_loop.ts';
import { includeInstances, overlay, refusals } from './overlay.ts';

/** The guard replaces the global during a run. */
const RealDate = Date;
const NS_PER_SECOND = 1_000_000_000n;

interface Entry {
  readonly name: string;
  readonly entryType: string;
  readonly startTime: number;
  readonly duration: number;
}

type Moment = string | number | undefined;

export function dateOf(loop: EventLoop): unknown {
  const now = (): number => Math.floor(loop.read('wallMs'));
  function OwnDate(...args: unknown[]): unknown {
    if (new.target === undefined) return new RealDate(now()).toString();
    return Reflect.construct(RealDate, args.length === 0 ? [now()] : args, new.target);
  }
  Object.setPrototypeOf(OwnDate.prototype, RealDate.prototype);
  const { constructor: _real, ...methods } = Object.getOwnPropertyDescriptors(RealDate.prototype);
  Object.defineProperties(OwnDate.prototype, methods);
  // Node makes dates too, as in `structuredClone`.
  includeInstances(OwnDate, RealDate);
  return Object.defineProperty(
    Object.assign(OwnDate, { now, parse: RealDate.parse, UTC: RealDate.UTC }),
    'name',
    { value: 'Date' },
  );
}

/** A format that is given no date takes the present time. */
export function intlOf(loop: EventLoop): object {
  const construct = (Real: typeof Intl.DateTimeFormat, args: unknown[]): object => {
    const format = Reflect.construct(Real, args);
    for (const name of ['format', 'formatToParts']) {
      const real = format[name].bind(format);
      Object.defineProperty(format, name, { value: (date = loop.read('wallMs')) => real(date) });
    }
    return format;
  };
  return overlay(Intl, {
    DateTimeFormat: new Proxy(Intl.DateTimeFormat, {
      construct,
      apply: (Real, _this, args) => construct(Real, args),
    }),
  });
}

/** Of `Temporal`, only `Now` reads the clock. */
export function temporalOf(loop: EventLoop): object {
  const real = Reflect.get(globalThis, 'Temporal');
  const instant = () => real.Instant.fromEpochMilliseconds(Math.floor(loop.read('wallMs')));
  const zoned = (zone: Temporal.TimeZoneLike = real.Now.timeZoneId()) => instant().toZonedDateTimeISO(zone);
  return overlay(real, {
    Now: overlay(real.Now, {
      instant,
      zonedDateTimeISO: zoned,
      plainDateTimeISO: (zone?: Temporal.TimeZoneLike) => zoned(zone).toPlainDateTime(),
      plainDateISO: (zone?: Temporal.TimeZoneLike) => zoned(zone).toPlainDate(),
      plainTimeISO: (zone?: Temporal.TimeZoneLike) => zoned(zone).toPlainTime(),
    }),
  });
}

/** Node's class, whose new instances get a field from the process's clock. `read` takes the constructor's arguments. */
export function stamped(Real: object, field: string, read: (...args: never[]) => number): unknown {
  return new Proxy(Real as new () => object, {
    construct: (real, args, target) =>
      Object.defineProperty(Reflect.construct(real, args, target), field, {
        value: read(...(args as never[])),
        configurable: true,
      }),
  });
}

export function fileOf(loop: EventLoop): unknown {
  return stamped(
    File,
    'lastModified',
    (_parts: unknown, _name: unknown, options?: { lastModified?: number }) =>
      Number(options?.lastModified ?? Math.floor(loop.read('wallMs'))),
  );
}

export function hrtimeOf(loop: EventLoop): NodeJS.HRTime {
  const bigint = (): bigint => BigInt(Math.round(loop.read('monotonicMs') * 1e6));
  const hrtime = ([seconds, ns] = [0, 0]): [number, number] => {
    const since = bigint() - BigInt(seconds) * NS_PER_SECOND - BigInt(ns);
    return [Number(since / NS_PER_SECOND), Number(since % NS_PER_SECOND)];
  };
  return Object.assign(hrtime, { bigint });
}

/** Code takes no simulated time, so observers and monitors of the event loop have nothing to report. */
export function perfHooksOf(loop: EventLoop) {
  const performance = performanceOf(loop);
  return overlay(perfHooks, {
    ...refusals(
      loop,
      'perf_hooks.',
      ['createSlidingWindowHistogram'].filter((name) => name in perfHooks),
    ),
    performance,
    eventLoopUtilization: performance.eventLoopUtilization,
    timerify: performance.timerify,
    PerformanceMark: stamped(
      perfHooks.PerformanceMark,
      'startTime',
      (_name: unknown, options?: { startTime?: number }) => options?.startTime ?? performance.now(),
    ),
    createHistogram: (options?: perfHooks.CreateHistogramOptions) => histogramOf(loop, options),
    monitorEventLoopDelay: () =>
      Object.assign(perfHooks.createHistogram(), { enable: () => true, disable: () => true }),
    PerformanceObserver: class extends perfHooks.PerformanceObserver {
      override observe(): void {}
    },
  });
}

function histogramOf(loop: EventLoop, options?: perfHooks.CreateHistogramOptions): object {
  const histogram = perfHooks.createHistogram(options);
  let lastMs: number | null = null;
  return Object.assign(histogram, {
    recordDelta(): void {
      const nowMs = loop.read('monotonicMs');
      if (lastMs !== null) histogram.record(Math.max(1, Math.round((nowMs - lastMs) * 1e6)));
      lastMs = nowMs;
    },
  });
}

function performanceOf(loop: EventLoop) {
  const startMs = loop.read('monotonicMs');
  const now = (): number => loop.read('monotonicMs') - startMs;
  let entries: Entry[] = [];
  const add = (entry: Entry): Entry => entries[entries.push(entry) - 1];
  const timeOf = (moment: Moment): number | undefined =>
    typeof moment === 'string'
      ? entries.findLast(({ name, entryType }) => name === moment && entryType === 'mark')?.startTime
      : moment;
  const clearing = (type: string) => (only?: string) => {
    entries = entries.filter(({ name, entryType }) => entryType !== type || name !== (only ?? name));
  };
  return {
    now,
    timeOrigin: loop.read('wallMs'),
    mark: (name: string) => add({ name, entryType: 'mark', startTime: now(), duration: 0 }),
    measure(name: string, from?: string | { start?: Moment; end?: Moment }, to?: string): Entry {
      const { start, end } = typeof from === 'object' ? from : { start: from, end: to };
      const startTime = timeOf(start) ?? 0;
      return add({ name, entryType: 'measure', startTime, duration: (timeOf(end) ?? now()) - startTime });
    },
    getEntries: () => [...entries],
    getEntriesByName: (wanted: string) => entries.filter(({ name }) => name === wanted),
    getEntriesByType: (wanted: string) => entries.filter(({ entryType }) => entryType === wanted),
    clearMarks: clearing('mark'),
    clearMeasures: clearing('measure'),
    markResourceTiming() {},
    timerify: (work: unknown) => work,
    eventLoopUtilization: () => ({ idle: now(), active: 0, utilization: 0 }),
  };
}
