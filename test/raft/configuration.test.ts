import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type Configuration,
  configurationOf,
  decodeConfiguration,
  encodeConfiguration,
  foundingConfiguration,
  readdressed,
} from '../../src/raft/configuration.ts';
import { firstStepTo, lastStepOf, planChange } from '../../src/raft/membership_change.ts';

const roles = fc.array(fc.constantFrom('voter', 'outgoing', 'both', 'learner', 'none'), { maxLength: 12 });

const configurations: fc.Arbitrary<Configuration> = fc
  .tuple(roles, fc.nat(2 ** 40), fc.webAuthority({ withPort: true }))
  .map(([list, identity, address]) => {
    const ids = list.map((_role, at) => at + 1);
    const of = (...wanted: string[]) => ids.filter((id) => wanted.includes(list[id - 1] ?? 'none'));
    return configurationOf(
      ids.length + 3,
      ids.map((id) => ({ id, address: `${address}${id}`.slice(0, 250), identity: identity + id })),
      { voters: of('voter', 'both'), outgoing: of('outgoing', 'both'), learners: of('learner') },
    );
  });

const three = foundingConfiguration([1, 2, 3].map((id) => ({ id, address: `n${id}:1`, identity: 0 })));

describe('a configuration', () => {
  it('round-trips', async () => {
    await fc.assert(
      fc.property(configurations, (configuration) => {
        expect(decodeConfiguration(encodeConfiguration(configuration))).toEqual(configuration);
      }),
    );
  });

  it('is rejected when truncated or extended', async () => {
    await fc.assert(
      fc.property(configurations, fc.nat(), (configuration, at) => {
        const bytes = encodeConfiguration(configuration);
        const cut = bytes.subarray(0, at % bytes.length);
        expect(() => decodeConfiguration(cut)).toThrow('a configuration is malformed');
        expect(() => decodeConfiguration(Uint8Array.of(...bytes, 1))).toThrow('a configuration is malformed');
      }),
    );
  });
});

describe('a membership change', () => {
  it('gives a new node an id that was never used', () => {
    const four = planChange(three, { type: 'add', address: 'n4:1', identity: 7 });
    if (four.type !== 'change') throw new Error(four.type);
    const without = planChange(four.target, { type: 'remove', id: 4 });
    if (without.type !== 'change') throw new Error(without.type);
    expect(without.target.members).toEqual(three.members);
    expect(planChange(without.target, { type: 'add', address: 'n4:1', identity: 8 })).toMatchObject({
      id: 5,
    });
  });

  it('adds the same node only once, and refuses another identity at its address', () => {
    const add = { type: 'add', address: 'n4:1', identity: 7 } as const;
    const four = planChange(three, add);
    if (four.type !== 'change') throw new Error(four.type);
    expect(planChange(four.target, add)).toEqual({ type: 'none', id: 4 });
    expect(planChange(four.target, { ...add, identity: 8 })).toEqual({
      type: 'invalid',
      why: 'n4:1 is node 4 already, with another data directory: remove node 4 first',
    });
  });

  it('refuses to remove the last voter', () => {
    const one = foundingConfiguration([{ id: 1, address: 'n1:1', identity: 0 }]);
    expect(planChange(one, { type: 'remove', id: 1 })).toEqual({
      type: 'invalid',
      why: 'node 1 is the only voter',
    });
  });

  it('removes a voter through a joint configuration that keeps its address', () => {
    const change = planChange(three, { type: 'remove', id: 2 });
    if (change.type !== 'change') throw new Error(change.type);
    const joint = firstStepTo(change.target, three);
    expect(joint).toEqual({
      lastId: 3,
      members: three.members,
      voters: [1, 3],
      outgoing: [1, 2, 3],
      learners: [],
    });
    expect(lastStepOf(joint)).toEqual(change.target);
  });
});

describe('address overrides', () => {
  const [one, two] = [1, 2].map((id) => ({ id, address: `n${id}:1`, identity: id }));
  const before = foundingConfiguration([one, two].flatMap((member) => member ?? []));

  it('replace the addresses in a configuration and carry over to the next', () => {
    const moved = readdressed(before, new Map([[2, 'm2:1']]));
    expect(moved).toEqual({ ...before, members: [one, { ...two, address: 'm2:1' }] });
    const added = planChange(moved, { type: 'add', address: 'n3:1', identity: 3 });
    expect(added.type === 'change' ? added.target.members.map(({ address }) => address) : []).toEqual([
      'n1:1',
      'm2:1',
      'n3:1',
    ]);
  });

  it('return the same configuration if it already has those addresses', () => {
    expect(readdressed(before, new Map([[2, 'n2:1']]))).toBe(before);
    expect(readdressed(before, new Map([[9, 'n9:1']]))).toBe(before);
  });
});

it('decodes a configuration of 31 members, and rejects a later format version', () => {
  const members = Array.from({ length: 31 }, (_none, at) => ({
    id: at + 1,
    address: `a:${at + 1}`,
    identity: 0,
  }));
  const bytes = encodeConfiguration(foundingConfiguration(members));
  expect(decodeConfiguration(bytes).members).toEqual(members);
  expect(() => decodeConfiguration(bytes.with(0, 9))).toThrow('version 9 is not known');
});
