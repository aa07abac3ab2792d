/** Runs the examples of docs/models.md and docs/histories.md. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { UsageError } from '../../../sim/cli/arguments.ts';
import { runCheck } from './run_check.ts';

const pageOf = (name: string): string =>
  readFileSync(new URL(`../../../docs/${name}`, import.meta.url), 'utf8');
const MODELS = pageOf('models.md');

const directory = mkdtempSync(join(tmpdir(), 'models-'));
afterAll(() => rmSync(directory, { recursive: true }));

function saved(name: string, text: string): string {
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

function sourceOf(name: string): string {
  return new RegExp(`\`\`\`js\n(// ${name}\n.*?)\`\`\``, 's').exec(MODELS)?.[1] ?? expect.fail(`no ${name}`);
}

/** Jepsen's events for operations that follow one another. Each is `process f value answer`, separated by bars. */
function events(...operations: string[]): string {
  return operations
    .map((operation) => {
      const [process, f, value = 'nil', answer = value] = operation.split('|');
      return `{:process ${process} :type :invoke :f :${f} :value ${value}}\n{:process ${process} :type :ok :f :${f} :value ${answer}}\n`;
    })
    .join('');
}

describe('the manual', () => {
  it.each([
    ['lock.mjs', ['0|acquire', '0|release', '1|acquire'], '0|release'],
    ['queue.mjs', ['0|enqueue|1', '0|enqueue|2', '1|dequeue|nil|1'], '1|dequeue|nil|1'],
  ])(
    'has a model %s of at most twenty lines that tells a good history from a bad one',
    async (name, good, wrong) => {
      expect(sourceOf(name).trimEnd().split('\n').length).toBeLessThanOrEqual(20);
      const model = saved(name, sourceOf(name));
      expect(await runCheck(events(...good), '--model', model)).toEqual({
        code: 0,
        output: `linearizable: ${good.length} operations\n`,
      });
      const bad = await runCheck(events(...good, wrong), '--model', model);
      expect(bad.code).toBe(1);
      expect(bad.output).toMatch(/<- cannot be placed\n$/);
    },
  );

  it('shows what the command prints for each history', async () => {
    const pattern = /```json\n([^`]*)```\n\n```\n\$ .*? check \S+(?: --model (\S+))?\n([^`]*)```/g;
    const examples = [...(pageOf('histories.md') + MODELS).matchAll(pattern)];
    expect(examples).toHaveLength(2);
    for (const [, history, model, output] of examples) {
      const options = model === undefined ? [] : ['--model', saved(model, sourceOf(model))];
      expect(await runCheck(history, ...options)).toEqual({ code: 1, output });
    }
  });
});

describe('sim check --model', () => {
  const history = events('0|enqueue|1');

  it.each([
    ['named.mjs', 'export const model = {};', 'has no default export'],
    ['syntax.mjs', 'export default {', 'cannot be imported'],
    ['partial.mjs', 'export default { initial: 0 };', 'the model has no function step'],
    [
      'pushes.mjs',
      'export default { initial: [], step: (list) => [list, list.push(1)] };',
      "the model's step changed its state in place",
    ],
  ])('exits with 2 and names the fault of %s', async (name, text, message) => {
    const model = saved(name, text);
    expect(await runCheck(history, '--model', model)).toEqual({
      code: 2,
      output: expect.stringContaining(`${model}: ${message}`),
    });
  });

  it('exits with 2 and names the history if the fault is there', async () => {
    const model = saved('queue.mjs', sourceOf('queue.mjs'));
    expect(await runCheck(history.replace(':ok', ':fail'), '--model', model)).toEqual({
      code: 2,
      output: expect.stringMatching(/^f: no operation succeeded/),
    });
    expect((await runCheck('{"process":0}', '--model', model)).output).toBe('f: line 1: call is missing\n');
    await expect(runCheck(history, '--model', model, '--order', 'program')).rejects.toThrow(UsageError);
  });
});
