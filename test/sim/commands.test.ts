/** The simulator's commands report bad arguments clearly before doing any work, and write usable files. */

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { checkCommand } from '../../sim/check/command.ts';
import { UsageError } from '../../sim/cli/arguments.ts';
import { Campaign, type CampaignOptions } from '../../sim/cli/campaign.ts';
import { FailureStore } from '../../sim/cli/failure_store.ts';
import { mutantsCommand } from '../../sim/cli/mutants.ts';
import { interruptCommand } from '../../sim/cli/recoveries.ts';
import { replayCommand } from '../../sim/cli/replay.ts';
import { runCommand } from '../../sim/cli/run.ts';
import { shrinkCommand } from '../../sim/cli/shrink.ts';
import { runSeed } from '../../sim/database/world/run.ts';
import { IS_LONG } from '../long.ts';
import { scratchFolder } from '../scratch_folder.ts';

/** A planted bug, and three requests that expose it to clients. */
const UNASKED = ['--mutant', 'reads-of-a-follower-unasked'];
const EXAMPLE = 'test/sim/scenarios/reads_of_a_follower_ask_the_leader.json';

let directory = '';

beforeEach(() => {
  directory = scratchFolder();
});

/** Runs a command that must fail with a usage error, and returns the message. */
async function refusal(run: () => unknown): Promise<string> {
  try {
    await run();
  } catch (error) {
    expect(error).toBeInstanceOf(UsageError);
    return (error as UsageError).message;
  }
  throw new Error('it was not refused');
}

function sim(...args: readonly string[]): { status: number | null; stdout: string; stderr: string } {
  const command = ['--import', 'tsx', 'sim/main.ts', ...args];
  return spawnSync(process.execPath, command, { encoding: 'utf8' });
}

describe('a run', () => {
  it('refuses options that it would otherwise ignore', async () => {
    const seeds = await refusal(() => runCommand(['--seed', '7', '--seeds', '3']));
    expect(seeds).toBe('--seeds is for many seeds, not for the one of --seed');
    const report = await refusal(() => runCommand(['--seeds', '3', '--report', 'x.html']));
    expect(report).toBe('--report is for one run: name its seed with --seed');
    const twice = await refusal(() => runCommand(['--seed', '7', '--twice', '--trace']));
    expect(twice).toBe('--trace does not go with --twice');
    const marks = await refusal(() => runCommand(['--world', 'general', '--require-marks']));
    expect(marks).toBe('--require-marks needs all worlds');
    const mutant = await refusal(() => runCommand(['--mutant', 'second-vote']));
    expect(mutant).toBe('--mutant is for one run: name its seed with --seed');
  });

  it.each(['--seeds', '--minutes', '--seconds', '--jobs'])('refuses %s 0', async (option) => {
    const message = await refusal(() => runCommand([option, '0']));
    expect(message).toBe(`${option} takes a whole number from 1 to 999999999, not '0'`);
  });

  it('does not take an option for a missing value', async () => {
    expect(await refusal(() => runCommand(['--seed', '--twice']))).toBe('--seed needs a value');
  });

  it('refuses an empty seed', async () => {
    expect(await refusal(() => runCommand(['--seed', '']))).toBe('--seed takes a text that is not empty');
    expect(await refusal(() => shrinkCommand(['']))).toBe('a seed is a text that is not empty');
  });

  it.each(['--report', '--transcript', '--history'])(
    'names the file of %s that cannot be written',
    async (option) => {
      const message = await refusal(() => runCommand(['--seed', '7/general', option, directory]));
      expect(message).toMatch(`cannot write ${directory}: EISDIR`);
      const missing = join(directory, 'none', 'file');
      expect(await refusal(() => runCommand(['--seed', '7/general', option, missing]))).toMatch(
        `cannot write ${missing}: ENOENT`,
      );
    },
  );

  it('writes the transcript of a short scenario with drivers', async () => {
    const [scenario, transcript] = ['locks.json', 'run.txt'].map((name) => join(directory, name));
    const steps = [{ client: 'a@1', say: ['PIPELINE', '20', '10'] }];
    writeFileSync(scenario, JSON.stringify({ noise: 1, setup: { nodes: 1, settings: ['locks'] }, steps }));
    expect(await replayCommand([scenario, '--transcript', transcript])).toBe(0);
    expect(readFileSync(transcript, 'utf8')).toContain('RPUSH long');
  });

  it('leaves no file behind when one of several cannot be written', async () => {
    const report = join(directory, 'run.html');
    await refusal(() => runCommand(['--seed', '7/general', '--report', report, '--history', directory]));
    expect(existsSync(report)).toBe(false);
  });
});

describe('one seed on the command line', () => {
  it('runs twice with the same hash', () => {
    const { status, stdout } = sim('--seed', '7/membership', '--twice');
    const { hash } = runSeed('7/membership', { stormMs: 0 });
    expect(stdout).toContain(`hash ${hash}\nthe second run has the same hash\n`);
    expect(status).toBe(0);
  });

  if (IS_LONG)
    it('writes a history that can be checked separately, even an incorrect history', () => {
      const history = join(directory, 'history.jsonl');
      const right = sim('--seed', '7/table-repair', '--history', history);
      expect(right.status).toBe(0);
      const checked = sim('check', history, '--order', 'program');
      expect(checked.stdout).toContain('linearizable');
      expect(checked.status).toBe(0);
      expect(sim('replay', EXAMPLE, ...UNASKED, '--history', history).status).toBe(1);
      expect(sim('check', history, '--order', 'program').status).toBe(1);
    });
});

describe('files that a command reads', () => {
  it('are named in the error when they cannot be read', async () => {
    const missing = join(directory, 'none.json');
    expect(await refusal(() => checkCommand([directory]))).toMatch(`cannot read ${directory}: EISDIR`);
    expect(await refusal(() => replayCommand([missing]))).toMatch(`cannot read ${missing}: ENOENT`);
    expect(await refusal(() => shrinkCommand([missing]))).toMatch(`cannot read ${missing}: ENOENT`);
  });

  it('are named in the error when they are not a scenario', async () => {
    const file = join(directory, 'odd.json');
    writeFileSync(file, '{"format":2}');
    await expect(replayCommand([file])).rejects.toThrow(
      `${file} is not a scenario: its format is 2, this version reads 1`,
    );
  });
});

describe('planted bugs', () => {
  it('are hunted with at least one seed', async () => {
    expect(await refusal(() => mutantsCommand(['--seeds', '0']))).toMatch('from 1');
    expect(await refusal(() => mutantsCommand(['none']))).toBe(
      "no planted bug 'none'; npm run mutants -- --list names them",
    );
  });

  if (IS_LONG)
    it('can be enabled in a single run, which can then be shrunk', () => {
      const out = join(directory, 'small.json');
      const shrunk = sim('shrink', EXAMPLE, ...UNASKED, '--seconds', '1', '--out', out);
      expect(shrunk.stdout).toContain(
        `replay: npm run sim -- replay ${out} --mutant reads-of-a-follower-unasked`,
      );
      expect(sim('replay', out, ...UNASKED).status).toBe(1);
      expect(sim('replay', out).status).toBe(0);
    });

  it('produce the output shown in docs/simulation.md', () => {
    const page = readFileSync('docs/simulation.md', 'utf8');
    const [, command = '', told = ''] = /\$ npm run sim -- (replay .*)\n([^`]*)```/.exec(page) ?? [];
    const args = command.replace('run.html', join(directory, 'run.html')).split(' ');
    const { status, stdout } = sim(...args);
    expect(status).toBe(1);
    const parts = told.split('...\n');
    expect(parts.length).toBe(2);
    for (const part of parts) expect(stdout).toContain(part);
  });
});

describe('a seed that runs a trial', () => {
  it('has no report, and no schedule to shrink', async () => {
    const report = ['--report', join(directory, 'run.html')];
    expect(await refusal(() => runCommand(['--seed', '7/log-trial', ...report]))).toBe(
      'seed 7/log-trial is a trial, which cannot be recorded: try 7/general',
    );
    expect(sim('shrink', '7/log-trial').stderr).toContain('cannot be shrunk');
  });
});

describe('a seed that draws steps', () => {
  it('is shrunk and replayed as a short scenario', () => {
    const [out, planted] = [join(directory, 'steps.json'), ['--mutant', 'change-of-member-clears-expiry']];
    const seeds = ['--only', 'commands', '--json', 'change-of-member-clears-expiry'];
    const [hunt] = JSON.parse(sim('mutants', ...seeds).stdout);
    expect(sim('shrink', `${hunt.seeds}/commands`, ...planted, '--seconds', '2', '--out', out).status).toBe(
      0,
    );
    expect([sim('replay', out, ...planted).status, sim('replay', out).status]).toEqual([1, 0]);
  });
});

describe('the command line', () => {
  it('refuses an unknown option or condition', async () => {
    expect(await refusal(() => runCommand(['--sed']))).toBe("unknown option '--sed' (Did you mean --seed?)");
    expect(await refusal(() => interruptCommand('recoveries', ['--under', 'rain']))).toMatch(
      "no condition 'rain'",
    );
  });

  it('reports a usage error in one line, with exit code 2', () => {
    for (const args of [['--seed', '7/backup'], ['--world', 'Nothing'], ['toString']]) {
      const { status, stderr } = sim(...args);
      expect(status).toBe(2);
      expect(stderr).toMatch(/^sim: /);
      expect(stderr).not.toMatch(/^ +at /m);
    }
  });
});

describe('the store of failing seeds', () => {
  const CAMPAIGN: CampaignOptions = {
    first: 2,
    seeds: 1,
    seconds: null,
    stormMs: 200,
    worlds: ['general'],
    jobs: 1,
    untilFailure: false,
    failures: null,
    requireMarks: false,
  };

  it.each([
    ['{', 'is not a list of failed seeds: '],
    ['{"a":1}', 'is not a list of failed seeds'],
    ['[null]', ': [0].seed is not a text'],
    ['[{"seed":5,"stormMs":1}]', ': [0].seed is not a text'],
    ['[{"seed":"5"}]', ': [0].stormMs is not a whole number'],
  ])('refuses %s', async (text, message) => {
    const file = join(directory, 'failures.json');
    writeFileSync(file, text);
    expect(await refusal(() => new FailureStore(file))).toContain(
      `${file}${message.startsWith(':') ? '' : ' '}${message}`,
    );
    expect(readFileSync(file, 'utf8')).toBe(text);
  });

  it('is refused before the first seed when it cannot be written', async () => {
    mkdirSync(join(directory, 'sub'));
    expect(await refusal(() => new FailureStore(join(directory, 'sub')))).toContain('cannot read');
    expect(await refusal(() => new FailureStore(join(directory, 'none', 'x')))).toContain('cannot write');
  });

  it('keeps one entry per seed and fault duration, and removes the entry that now passes', () => {
    const file = join(directory, 'failures.json');
    const store = new FailureStore(file);
    store.failed({ seed: '1', stormMs: 200, check: 'liveness' });
    store.failed({ seed: '1', stormMs: 300, check: 'liveness' });
    store.held({ seed: '1', stormMs: 200 });
    const left = [{ seed: '1', stormMs: 300, check: 'liveness' }];
    expect(new FailureStore(file).failures).toEqual(left);
    expect(JSON.parse(readFileSync(file, 'utf8'))).toEqual(left);
  });

  it('makes a campaign run each stored seed first and only once, with the fault duration that failed', async () => {
    const file = join(directory, 'failures.json');
    const store = new FailureStore(file);
    store.failed({ seed: '2/general', stormMs: 200, check: 'liveness' });
    store.failed({ seed: '2/general', stormMs: 300, check: 'liveness' });
    const summary = await new Campaign({ ...CAMPAIGN, failures: file }).run();
    // The seed runs with both storm lengths, and neither run fails.
    expect(summary).toMatchObject({ ok: true, seeds: 2 });
    expect(JSON.parse(readFileSync(file, 'utf8'))).toEqual([]);
  });
});
