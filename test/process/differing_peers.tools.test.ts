/** An operator mistypes `--peers` on one of three machines, and asks the nodes what is wrong. */
import { afterEach, expect, it } from 'vitest';
import { eventually, ProcessCluster } from './cluster.ts';

let cluster: ProcessCluster | null = null;

afterEach(async () => {
  await cluster?.stop();
  cluster = null;
});

it('all nodes report a node whose --peers differ, in the log, INFO and the member list', async () => {
  const running = await ProcessCluster.prepare();
  cluster = running;
  const [one = 0, two = 0, three = 0] = running.ports;
  for (const port of [one, two]) running.start(port);
  running.startAmong(three, [two, one, three]);
  const difference = `entry 1 is 127.0.0.1:${one} and 127.0.0.1:${two}`;
  const swapped = `entry 1 is 127.0.0.1:${two} and 127.0.0.1:${one}`;
  const told = await eventually('a line of each node', 45_000, async () => {
    const lines = running.log.split('\n').filter((line) => line.includes(' peer-unreachable '));
    return new Set(lines.map((line) => / node=\d/.exec(line)?.[0])).size === 3 ? lines : null;
  });
  for (const line of told) expect(line.includes(difference) || line.includes(swapped)).toBe(true);
  const info = await running.info(one);
  expect(info?.get('unreachable')).toBe('3');
  expect(info?.get('problem_1')).toMatch(/^peer-unreachable since .*: 3 at .*: --peers of .* differ/);
  await running.leader();
  const list = await running.member(one, 'list');
  expect(list).toMatch(/^3 127\.0\.0\.1:\d+ voter$/m);
  expect(list).toMatch(/^peer-unreachable since .*: 3 at /m);
  // The log has the details that an operator needs for a bug report.
  expect(running.log).toMatch(/^\S+ info starting version=\d+\.\d+\.\d+/);
});
