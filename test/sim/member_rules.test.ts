/** Tests the rules for valid configuration changes, and for how MEMBER LIST reports a configuration. */
import { describe, expect, it } from 'vitest';
import { isListOf, wrongConfiguration } from '../../sim/database/world/checks/member_rules.ts';
import { type Configuration, configurationOf } from '../../src/raft/configuration.ts';

function group(
  voters: number[],
  { outgoing = [], learners = [], lastId = 4, moved = 0 }: Partial<Configuration> & { moved?: number } = {},
): Configuration {
  const members = [1, 2, 3, 4, 5].map((id) => ({
    id,
    address: `node${id}:${id === moved ? 2 : 1}`,
    identity: id,
  }));
  return configurationOf(lastId, members, { voters, outgoing, learners });
}

describe('a configuration', () => {
  const before = group([1, 2, 3], { learners: [4] });

  it.each([
    ['adds a learner', before, group([1, 2, 3], { learners: [4, 5], lastId: 5 })],
    ['removes a learner', before, group([1, 2, 3])],
    ['promotes a learner', before, group([1, 2, 3, 4], { outgoing: [1, 2, 3] })],
    ['removes a voter', before, group([1, 2], { outgoing: [1, 2, 3], learners: [4] })],
    ['leaves a joint one', group([1, 2], { outgoing: [1, 2, 3] }), group([1, 2])],
  ])('%s', (_what, from, to) => {
    expect(wrongConfiguration(from, to)).toBeNull();
  });

  it.each([
    ['removes two members', before, group([1, 2], { outgoing: [1, 2, 3] })],
    ['changes the voters without those of before', before, group([1, 2], { learners: [4] })],
    ['adds a voter at once', before, group([1, 2, 3, 5], { outgoing: [1, 2, 3], learners: [4], lastId: 5 })],
    ['makes a voter a learner', before, group([1, 2], { outgoing: [1, 2, 3], learners: [3, 4] })],
    ['moves a member', before, group([1, 2, 3], { moved: 2 })],
    ['leaves a joint one for another', group([1, 2], { outgoing: [1, 2, 3] }), group([1, 2, 3])],
  ])('never %s', (_what, from, to) => {
    expect(wrongConfiguration(from, to)).not.toBeNull();
  });
});

it('is listed by MEMBER with the members that are leaving a joint configuration', () => {
  const joint = group([1, 2, 4], { outgoing: [1, 2, 3] });
  const lines = [
    '1 node1:1 voter leader',
    '2 node2:1 voter',
    '3 node3:1 voter leaving',
    '4 node4:1 voter joining',
  ];
  const answer = (shown: string[]): string => {
    const text = shown.map((line) => `${line}\r\n`).join('');
    return `$${text.length}\r\n${text}\r\n`;
  };
  expect(isListOf(joint, answer(lines))).toBe(true);
  expect(isListOf(joint, answer(lines.filter((line) => !line.endsWith('leaving'))))).toBe(false);
  expect(isListOf(group([1, 2, 4]), answer(lines))).toBe(false);
});
