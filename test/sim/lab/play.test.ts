import { describe, expect, it } from 'vitest';
import { type Lab, playLab } from '../../../sim/index.ts';
import { play } from '../../../sim/lab/play.ts';
import { recordLab } from '../../../sim/lab/record_lab.ts';
import { drawScenario } from '../../../sim/lab/scenario.ts';
import { encodeScenario, parseScenario } from '../../../sim/lab/scenario_file.ts';
import { settingsOf } from '../../../sim/lab/settings.ts';
import { shrinkLab } from '../../../sim/lab/shrink.ts';
import { formatTranscript } from '../../../sim/report/transcript.ts';
import { counterLab } from './counter_lab.ts';

const SEEDS = Array.from({ length: 12 }, (_none, at) => String(at + 1));
const { model: _model, ...UNJUDGED } = counterLab();
const QUIET: Lab = { ...UNJUDGED, faults: {}, stormMs: 500, calmMs: 0, check: () => {} };
const { draw: _draw, perform: _perform, ...WITHOUT_OPERATIONS } = QUIET;

async function failureOf(change: Partial<Lab>, base = QUIET): Promise<string> {
  const { failure } = await playLab({ ...base, ...change }, '1');
  return failure === null ? 'held' : `${failure.check}: ${failure.message}`;
}

describe('a lab', () => {
  it('holds for a correct service, through crashes and unknown outcomes', async () => {
    const results = await Promise.all(SEEDS.map((seed) => playLab(counterLab(), seed)));
    expect(results.filter(({ failure, undecided }) => failure !== null || undecided > 0)).toEqual([]);
    expect(
      results.some(({ crashes, operations, lab }) => crashes > 0 && operations > Number(lab?.successes)),
    ).toBe(true);
  });

  it('finds an answer that came before the sync, and shrinks it to a crash between two operations', async () => {
    const lab = counterLab('early') as Lab;
    const runs = await Promise.all(SEEDS.map((seed) => play(lab, seed)));
    const failed =
      runs.find(({ result }) => result.failure?.check === 'model') ?? expect.fail('no seed fails');
    const options = { check: 'model', runsMax: 2000, noises: 6, isOver: () => false, onProgress: () => {} };
    const { scenario, result } =
      (await shrinkLab(lab, failed.scenario, options)) ?? expect.fail('not reproduced');
    expect(scenario.faults).toMatchObject([{ kind: 'crash', node: 'machine1' }]);
    expect(scenario.operations).toHaveLength(2);
    expect(result.lab?.timeline).toMatch(
      /add -> 1\n.*machine 1 crashes\n.*machine 1 loses a save that had not ended\n.*machine 1 starts again\n.*add -> 1/,
    );
    const saved = parseScenario(encodeScenario(scenario, 'lab.mjs'), 'saved.json', settingsOf(lab));
    expect((await play(lab, saved)).result).toEqual(result);
  });

  it('runs a seed the same way with and without a report, which shows its messages and operations', async () => {
    const lab = counterLab() as Lab;
    const { result, record } = await recordLab(lab, '3', { stormMs: 2000, replay: '', commit: null });
    expect(result).toEqual(await playLab(lab, '3'));
    expect(result.hash).not.toBe((await playLab(lab, '4')).hash);
    expect(record.lanes.map(({ name }) => name)).toEqual(['world', 'machine 1', 'client 1', 'client 2']);
    expect(record.operations).toHaveLength(result.operations);
    const transcript = formatTranscript(record);
    for (const shown of [
      /request → machine 1: \{"type":"add"\}/,
      /answer → client \d: 1\n/,
      /machine 1 .*crashes/,
      /sync/,
    ])
      expect(transcript).toMatch(shown);
  });

  it('lets long chains of promises and ticks settle before time passes', async () => {
    const perform: Lab['perform'] = async (_op, { nowUs }) => {
      const startUs = nowUs();
      for (let step = 0; step < 20; step++) await new Promise((resolve) => process.nextTick(resolve));
      expect(nowUs()).toBe(startUs);
    };
    expect(await failureOf({ perform })).toBe('held');
  });

  it('records what was answered, refused and left in doubt', async () => {
    let outcomes: unknown[] = [];
    const answers = { value: 'é\n', nothing: undefined };
    await playLab<string>(
      {
        ...QUIET,
        clients: 1,
        stormMs: 2000,
        startMachine: ({ serve, refuse, sleep }) =>
          serve((op: string) =>
            op === 'refused' ? refuse('no') : op === 'late' ? sleep(50) : answers[op as 'value'],
          ),
        draw: ({ count }) => ['value', 'nothing', 'refused', 'late', 'value refused'][count % 5],
        async perform(op, { ask }) {
          if (op === 'late')
            await ask('machine1', op, 40).catch((cause) => Promise.reject(new Error('wrapped', { cause })));
          return (await Promise.all(op.split(' ').map((word) => ask('machine1', word))))[0];
        },
        check({ calls }) {
          outcomes = calls.slice(0, 5).map(({ result }) => result);
        },
      },
      '1',
    );
    expect(outcomes).toEqual([
      { type: 'ok', value: 'é\n' },
      { type: 'ok' },
      { type: 'fail' },
      { type: 'unknown' },
      { type: 'unknown' },
    ]);
  });
});

describe('faults of clocks, clients and disks', () => {
  const FAULTS = {
    clientPauseEveryMs: 300,
    clockDriftEveryMs: 300,
    clockJumpEveryMs: 300,
    diskDamageEveryMs: 300,
  };

  it('move no other fault of a seed', () => {
    const { faults } = counterLab();
    const drawn = (more: object) =>
      drawScenario(settingsOf({ ...QUIET, stormMs: 5000, faults: { ...faults, ...more } }), '1').faults;
    for (const [name, everyMs] of Object.entries(FAULTS))
      expect(drawn(FAULTS)).toEqual(expect.arrayContaining([...drawn({ [name]: everyMs })]));
  });

  it.each<[keyof typeof FAULTS, NonNullable<Lab['perform']>, RegExp]>([
    [
      'clientPauseEveryMs',
      async (_op, { clock, sleep }) => {
        const startMs = clock.monotonicMs();
        await sleep(100);
        expect(clock.monotonicMs() - startMs).toBeLessThan(101);
      },
      /client 1 pauses/,
    ],
    [
      'clockDriftEveryMs',
      (_op, { clock, nowUs }) => void expect(clock.monotonicMs()).toBeCloseTo(nowUs() / 1000),
      /the clock of client 1 runs [\d.]+ % (fast|slow)/,
    ],
    [
      'clockJumpEveryMs',
      (_op, { clock }) => void expect(clock.wallMs() - clock.monotonicMs()).toBeCloseTo(Date.UTC(2024, 0)),
      /the wall clock of client 1 jumps \d+ ms (forward|back)/,
    ],
    [
      'diskDamageEveryMs',
      async (_op, { ask }) => void expect(await ask('machine1', 'load')).toBe('intact'),
      /\/saved\/state of machine 1 (has a|vanishes)/,
    ],
  ])('%s strikes, shrinks to one fault, is saved and is drawn', async (name, perform, shown) => {
    const lab: Lab = {
      ...QUIET,
      stormMs: 2000,
      faults: { [name]: FAULTS[name] },
      startMachine: ({ save, load, serve }) => save('intact').then(() => serve(() => load())),
      setup: ({ sleep }) => sleep(50),
      perform,
    };
    expect(await failureOf({ faults: {} }, lab)).toBe('held');
    const failed = await play(lab, '1');
    const options = {
      check: 'exception',
      runsMax: 200,
      noises: 1,
      isOver: () => false,
      onProgress: () => {},
    };
    const { scenario, result } = (await shrinkLab(lab, failed.scenario, options)) ?? expect.fail('it holds');
    expect(scenario.faults).toHaveLength(1);
    expect(result.lab?.timeline).toMatch(shown);
    const saved = parseScenario(encodeScenario(scenario, 'lab.mjs'), 'saved.json', settingsOf(lab));
    const recorded = await recordLab(lab, saved, { stormMs: 0, replay: '', commit: null });
    expect(recorded.result.hash).toBe(result.hash);
    expect(formatTranscript(recorded.record)).toMatch(shown);
    expect(recorded.record.spans.some(({ kind }) => kind === 'paused')).toBe(name === 'clientPauseEveryMs');
  });

  it('start each operation at its time, however the clocks drift', async () => {
    const starts = async (faults: NonNullable<Lab['faults']>): Promise<number[]> => {
      const { world } = await play({ ...QUIET, stormMs: 2000, perform() {}, faults }, '1');
      return world.workload.performed.map(({ startUs }) => startUs);
    };
    expect(await starts({ clockDriftEveryMs: 50 })).toEqual(await starts({}));
  });
});

describe('a run fails', () => {
  it.each<[string, Partial<Lab>, RegExp]>([
    [
      'if nothing succeeds',
      { startMachine() {} },
      /^nothing succeeded: none of \d+ operations .* no answer from machine1$/,
    ],
    [
      'if an operation never ends',
      { perform: () => new Promise(() => {}) },
      /^hang: client \d still waits for add/,
    ],
    ['if the check never ends', { check: () => new Promise(() => {}) }, /^hang: check did not return/],
    ['if the check returns false', { check: () => false }, /^check: check returned false$/],
    [
      'if the check throws',
      { check: () => expect(1).toBe(2) },
      /^check: AssertionError.*\n.*play\.test\.ts:\d+/s,
    ],
    ['if the setup throws', { setup: ({ db }) => db }, /^setup: TypeError: db needs an EnvelopeDB cluster/],
    [
      'at a misspelt machine',
      { perform: (op, { ask }) => ask('machine', op) },
      /^exception: client \d, performing add: TypeError: ask takes a machine's name \(machine1\)/,
    ],
    [
      'at a message that is not JSON',
      { perform: (_op, { ask }) => ask('machine1', [new Set()]) },
      /must be JSON, but holds Set/,
    ],
    [
      'if a server throws',
      { startMachine: ({ serve }) => serve(() => JSON.parse('{')) },
      /^exception: machine 1: SyntaxError/,
    ],
    [
      'if nobody awaits a rejection',
      { perform: () => void Promise.reject(new Error('lost')) },
      /^exception: nobody awaits.*lost/,
    ],
  ])('%s', async (_name, change, message) => {
    expect(await failureOf(change)).toMatch(message);
  });

  it('if the service never comes back, but not if that only takes a while', async () => {
    const restartingIn = (ms: number): Lab => {
      let lives = 0;
      return {
        ...QUIET,
        stormMs: 2000,
        calmMs: 2000,
        faults: { crashEveryMs: 600 },
        async startMachine({ serve, sleep }) {
          if (lives++ > 0) await sleep(ms);
          serve(() => 'ok');
        },
      };
    };
    expect(await failureOf({}, restartingIn(60_000))).toMatch(/^no recovery: /);
    expect(await failureOf({ recoveryMs: 0 }, restartingIn(60_000))).toBe('held');
    expect(await failureOf({}, restartingIn(8000))).toBe('held');
  });

  it("if a client's own loop hangs, or leaves a fault's error uncaught, but not if it ends late", async () => {
    const ending = (last: NonNullable<Lab['startClient']>): Partial<Lab> => {
      let ended = 0;
      return {
        async startClient(context) {
          context.succeeded();
          await last(context);
          ended++;
        },
        check: () => ended === 2,
      };
    };
    expect(
      await failureOf(
        ending(({ sleep }) => sleep(9000)),
        WITHOUT_OPERATIONS,
      ),
    ).toBe('held');
    expect(
      await failureOf(
        ending(() => new Promise(() => {})),
        WITHOUT_OPERATIONS,
      ),
    ).toMatch(/^hang: startClient of client 1/);
    expect(
      await failureOf(
        ending(({ ask }) => ask('machine1', 1, 0)),
        WITHOUT_OPERATIONS,
      ),
    ).toMatch(/Faults cause such errors/);
  });

  it('if a client with its own loop reports no success, or never waits', async () => {
    const loop = (step: NonNullable<Lab['startClient']>): Partial<Lab> => ({
      async startClient(context) {
        while (!context.isOver()) await step(context);
      },
    });
    const asking = loop(({ ask, succeeded }) => ask('machine1', 1).then(succeeded));
    expect(await failureOf(asking, WITHOUT_OPERATIONS)).toBe('held');
    expect(
      await failureOf(
        loop(({ sleep }) => sleep(10)),
        WITHOUT_OPERATIONS,
      ),
    ).toMatch(/^nothing succeeded: no client/);
    expect(
      await failureOf(
        loop(() => {}),
        WITHOUT_OPERATIONS,
      ),
    ).toMatch(/^hang: .*never waits.*play\.test\.ts/s);
  });
});

describe('mistakes', () => {
  it.each<[object, string]>([
    [{ chek() {} }, "a lab has no field 'chek'; did you mean 'check'?"],
    [{ check: undefined }, 'a lab needs a check or a model'],
    [{ machines: 0 }, 'a lab needs nodes'],
    [{ nodes: '3' }, "nodes takes a whole number from 0 to 31, not '3'"],
    [{ clients: 0 }, 'clients takes a whole number from 1'],
    [{ draw: undefined }, 'draw and perform go together'],
    [{ faults: { others: true } }, "faults.others takes 'drawn' or 'off'"],
    [{ perform: undefined }, 'draw and perform go together'],
    [{ startClient() {} }, 'either draw and perform, or startClient'],
    [{ faults: { crashesEveryMs: 5 } }, "faults has no field 'crashesEveryMs'; did you mean 'crashEveryMs'?"],
    [
      { faults: { clockDriftPpmMax: 500_000 } },
      'faults.clockDriftPpmMax takes a whole number from 1 to 499999',
    ],
    [{ tolerate: ['Date'] }, 'tolerate takes a list of time, randomness, io'],
    [{ draw: async () => 1 }, 'the result of draw must be JSON, but holds Promise'],
    [{ draw() {} }, 'the result of draw must be JSON, but holds undefined'],
  ])('in a lab are refused: %o', async (change, message) => {
    await expect(playLab({ ...QUIET, ...change }, '1')).rejects.toThrow(message);
  });

  it('in the options of playLab are refused', async () => {
    await expect(playLab(QUIET, 1, { stormMS: 5 } as object)).rejects.toThrow(
      "no field 'stormMS'; did you mean 'stormMs'?",
    );
  });

  it.each<[object, string]>([
    [{ format: 3 }, '"format": 2'],
    [{ nodes: 3 }, '`nodes` is not a whole number from 0 to 0'],
    [{ faults: [{ atUs: 500_000, forMs: 1, kind: 'crash', node: 'machine1' }] }, 'comes after the storm'],
    [{ faults: [{ atUs: 1, forMs: 1, kind: 'drift', node: 'client1' }] }, 'in `faults[0]`, ppm is not'],
    [
      {
        faults: [
          { atUs: 1, forMs: 0, kind: 'damage', how: 'rot', file: 'any', which: 0, where: 0, node: 'client1' },
        ],
      },
      'node is not a machine',
    ],
    [{ faults: [null] }, '`faults[0].atUs` is not'],
    [
      { faults: [{ atUs: 1, forMs: 1, kind: 'crash', node: 'machine2' }] },
      'in `faults[0]`, node is not one of machine1,',
    ],
    [
      { operations: [{ atUs: 1, client: 3, op: 1 }] },
      '`operations[0].client` is not a whole number from 1 to 2',
    ],
  ])('in a scenario are refused: %o', (change, message) => {
    const settings = settingsOf(QUIET);
    const text = JSON.stringify({
      ...JSON.parse(encodeScenario(drawScenario(settings, '1'), 'a.mjs')),
      ...change,
    });
    expect(() => parseScenario(text, 'a.json', settings)).toThrow(message);
  });
});
