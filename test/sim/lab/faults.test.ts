import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { type DisturbContext, type Lab, type MachineContext, playLab } from '../../../sim/index.ts';
import { KINDS } from '../../../sim/lab/faults/lab_fault.ts';
import { play } from '../../../sim/lab/play.ts';
import { recordLab, tellFailure } from '../../../sim/lab/record_lab.ts';
import { drawScenario } from '../../../sim/lab/scenario.ts';
import { encodeScenario, parseScenario } from '../../../sim/lab/scenario_file.ts';
import { settingsOf } from '../../../sim/lab/settings.ts';
import { formatTranscript } from '../../../sim/report/transcript.ts';
import { utf8 } from '../../../src/codec/bytes.ts';
import { maybe, sometimes } from '../../../src/marks.ts';
import { counterLab } from './counter_lab.ts';
import { firstFailure } from './page_lab.ts';
import { paxosLab } from './paxos_lab.ts';

const RECORDING = { stormMs: 5000, replay: '', commit: null };
const SEEDS = Array.from({ length: 60 }, (_none, at) => `${at + 1}`);

/** Two machines that count in memory, and no clients. */
async function scripted(disturb: (context: DisturbContext) => Promise<unknown>, more: Partial<Lab> = {}) {
  const startMachine: Lab['startMachine'] = ({ serve, ask, clock }) => {
    let count = 0;
    serve((what: string) =>
      what === 'time' ? clock.wallMs() : what === 'add' ? ++count : ask(what, 'add', 100),
    );
  };
  const recorded = await recordLab(
    { machines: 2, startMachine, faults: {}, disturb, ...more },
    '1',
    RECORDING,
  );
  return { ...recorded, failure: recorded.result.failure };
}

describe('the default faults', () => {
  it('find a Paxos that answers before its sync', async () => {
    expect(await firstFailure({ ...paxosLab('early'), stormMs: 1500, calmMs: 600 } as Lab, 200)).toMatch(
      /^slot \d+ has chosen/,
    );
  });

  it('have every kind but damage and those of processes, differ between seeds, and survive their file', () => {
    const settings = settingsOf(paxosLab('durable') as Lab);
    const drawn = SEEDS.map((seed) => drawScenario(settings, seed));
    const kinds = drawn.map(({ faults }) => new Set<string>(faults.map(({ kind }) => kind)));
    const all = kinds.reduce((union, own) => union.union(own));
    expect(new Set([...KINDS, 'late', 'repeat']).difference(all)).toEqual(
      new Set(['kill', 'stop', 'damage']),
    );
    for (const kind of all) expect(kinds.some((own) => !own.has(kind))).toBe(true);
    for (const scenario of drawn)
      expect(parseScenario(encodeScenario(scenario, 'lab'), 'file', settings)).toEqual(scenario);
  });

  it('leave out a kind that the lab turns off', () => {
    const settings = settingsOf({
      ...paxosLab('durable'),
      faults: { repeatEveryMs: 0, others: 'drawn' },
    } as Lab);
    const kinds = new Set(
      SEEDS.flatMap((seed) => drawScenario(settings, seed).faults.map(({ kind }) => kind)),
    );
    expect([kinds.has('late'), kinds.has('repeat')]).toEqual([true, false]);
  });

  it('raise no alarm for a machine that leaves the errors of its disk uncaught, or uses save', async () => {
    const faults = {
      diskFullEveryMs: 300,
      failedSyncEveryMs: 100,
      failedWriteEveryMs: 100,
      outageMsMax: 200,
    };
    for (const lab of [paxosLab('durable'), counterLab()] as Lab[]) {
      const { result, world } = await play({ ...lab, stormMs: 2000, faults }, '1');
      expect(result.failure).toBeNull();
      expect(world.injector.struck.map(({ text }) => text).join()).toMatch(
        /crashes at a disk error \(.*(ENOSPC|EIO)/,
      );
    }
  });
});

describe('faults by hand', () => {
  it.each<[string, (context: DisturbContext) => Promise<unknown>]>([
    [
      'partition',
      async ({ partition, ask }) => {
        partition('machine1', 2000);
        await expect(ask('machine1', 'machine2')).rejects.toThrow('no answer');
        expect(await ask('machine2', 'add')).toBe(1);
      },
    ],
    [
      'hold',
      async ({ hold, ask, nowUs }) => {
        hold('machine1', 'operator', 300);
        await ask('machine1', 'add');
        expect(nowUs()).toBeGreaterThan(300_000);
      },
    ],
    [
      'delayRequest',
      async ({ delayRequest, ask }) => {
        delayRequest('machine1', 300);
        expect(await Promise.all([ask('machine1', 'add'), ask('machine1', 'add')])).toEqual([2, 1]);
      },
    ],
    [
      'repeatRequest',
      async ({ repeatRequest, ask, sleep }) => {
        repeatRequest('machine1', 50);
        await ask('machine1', 'add');
        await sleep(100);
        expect(await ask('machine1', 'add')).toBe(3);
      },
    ],
    [
      'jumpClock and driftClock',
      async ({ jumpClock, driftClock, ask, sleep, clock }) => {
        jumpClock('machine1', -5000, 2000);
        driftClock('machine2', 400_000, 2000);
        await sleep(1000);
        const aheadOf = async (host: string) => (await ask<number>(host, 'time')) - clock.wallMs();
        expect([await aheadOf('machine1'), await aheadOf('machine2')]).toEqual([
          expect.closeTo(-5000, -2),
          expect.closeTo(400, -2),
        ]);
      },
    ],
  ])('%s', async (_name, disturb) => {
    expect((await scripted(disturb)).failure).toBeNull();
  });

  it('name the hosts that there are', async () => {
    expect((await scripted(async ({ partition }) => partition('machine3'))).failure?.message).toContain(
      'partition takes one of machine1, machine2',
    );
  });

  it('make a refusal uncertain if its request was repeated', async () => {
    const lab = { ...counterLab(), clients: 1, faults: {}, stormMs: 400, calmMs: 0 } as Lab;
    const { world } = await play(
      {
        ...lab,
        startMachine: ({ serve, refuse }) => serve(() => refuse()),
        disturb: ({ repeatRequest }) => repeatRequest('machine1', 1),
      },
      '1',
    );
    expect(world.workload.performed.slice(0, 2).map(({ call }) => call.result.type)).toEqual([
      'unknown',
      'fail',
    ]);
  });
});

it('a story says which bytes a crash has lost, and what the machine has printed', async () => {
  const recorded = await scripted(
    async ({ ask, next, cutPower }) => {
      ask('machine1', 'promise 7').catch(() => {});
      await next('sync', 'machine1');
      cutPower('machine1', 10);
    },
    {
      machines: 1,
      async startMachine({ serve, disk }) {
        if (disk.exists('/log')) return;
        const log = disk.create('/log');
        disk.syncDirectory('/', () =>
          serve((text: string) => {
            console.log('storing %s', text);
            log.append(utf8(`${text}\n`));
            log.sync(() => {});
          }),
        );
      },
      setup: ({ sleep }) => sleep(50),
      check: () => 'wrong',
    },
  );
  expect(tellFailure(recorded)).toMatch(
    /machine 1 crashes\n.*machine 1 loses the last 10 bytes of \/log \(promise 7\\n\)\n/,
  );
  expect(tellFailure(recorded)).toContain('machine 1 prints: storing promise 7');
  expect(formatTranscript(recorded.record)).toMatch(
    /^[^#\n]*storing promise 7.*all that was not synced is lost/ms,
  );
});

it('an invariant is checked after every event', async () => {
  let isBroken = false;
  const { failure } = await scripted(({ ask }) => ask('machine1', 1), {
    startMachine: ({ serve, sleep }) =>
      serve(async () => {
        isBroken = true;
        await sleep(1);
        isBroken = false;
      }),
    always: () => !isBroken,
  });
  expect(failure?.check).toBe('always');
});

it('marks are counted, and some seeds take a rare branch', async () => {
  const perform = (): void => {
    sometimes('the rare branch is taken', maybe('rare'));
    sometimes('never', false);
  };
  const lab = { ...counterLab(), faults: {}, model: undefined, check() {}, perform } as unknown as Lab;
  const results = await Promise.all(SEEDS.slice(0, 12).map((seed) => playLab(lab, seed)));
  expect(new Set(results.map(({ marks, lab }) => `${marks}; ${lab?.missedMarks}`))).toEqual(
    new Set(['the rare branch is taken; never', '; never,the rare branch is taken']),
  );
  expect(maybe('rare')).toBe(false);
});

it('a scenario of 2.0.0 gives the run that it gave there', async () => {
  const read = (name: string): string => readFileSync(new URL(`format_1/${name}`, import.meta.url), 'utf8');
  const { model: _model, ...counter } = counterLab();
  const lab = { ...counter, machines: 2, check: () => 'wrong' } as Lab;
  const { result } = await play(lab, parseScenario(read('scenario.json'), 'file', settingsOf(lab)));
  expect(`${result.lab?.timeline.replaceAll(/^.* loses .*\n/gm, '')}\n`).toBe(read('timeline.txt'));
});

describe('an error after a fault of the disk', () => {
  const failing = (handle: (context: MachineContext) => unknown) =>
    scripted(
      async ({ fillDisk, ask, sleep }) => {
        fillDisk('machine1', 50);
        await ask('machine1', 'go').catch(() => {});
        await sleep(500);
      },
      { startMachine: (context) => context.serve(() => handle(context)) },
    );

  it('restarts the machine at once, also if nobody awaits it', async () => {
    const { failure, record } = await failing(({ disk }) => {
      void (async () => disk.create('/file').append(utf8('text')))();
    });
    expect(failure).toBeNull();
    expect(formatTranscript(record)).toMatch(/append to \/file.*\n.*machine 1 {2}crashes/);
  });

  it('fails the run if the disk does not explain it', async () => {
    const { failure } = await failing(() => JSON.parse('{'));
    expect(failure?.message).toContain('SyntaxError');
  });
});

it('delivers a late request by the end of the storm', async () => {
  const { failure } = await scripted(
    async ({ delayRequest, ask }) => {
      delayRequest('machine1', 5000);
      await ask('machine1', 'add', 10).catch(() => {});
    },
    { stormMs: 100, calmMs: 100, check: async ({ ask }) => (await ask('machine1', 'add')) === 2 },
  );
  expect(failure).toBeNull();
});

it("keeps a machine's lines out of the hash", async () => {
  let runs = 0;
  const printing = () => scripted(async () => {}, { startMachine: () => console.log(++runs) });
  expect((await printing()).result.hash).toBe((await printing()).result.hash);
});

it('leaves out what a slow client has not begun by the middle of the calm', async () => {
  const lab: Lab = {
    check: () => true,
    machines: 1,
    startMachine() {},
    clients: 1,
    faults: {},
    stormMs: 900,
    calmMs: 400,
    thinkMsMax: 10,
    draw: () => 0,
    perform: (_op, { sleep }) => sleep(99),
  };
  // Twelve start within 1100 ms, and the last one is not due before then.
  expect(await playLab(lab, 1)).toMatchObject({ failure: null, operations: 13 });
});
