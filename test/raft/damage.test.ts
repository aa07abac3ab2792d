/** A node that starts with damaged entries does not know whether they change the members. */
import { describe, expect, it } from 'vitest';
import { NO_DAMAGE } from '../../src/log/damage.ts';
import { EntryKind } from '../../src/log/entry.ts';
import { encodeConfiguration, foundingConfiguration } from '../../src/raft/configuration.ts';
import { DEFAULT_FLOW } from '../../src/raft/flow.ts';
import { Raft } from '../../src/raft/raft.ts';
import { MemoryLog, TIMING } from './cluster.ts';

const FIVE = foundingConfiguration([1, 2, 3, 4, 5].map((id) => ({ id, address: `n${id}:1`, identity: 0 })));

/** Starts one of three founders. Entry 2 of its four entries makes them five. */
function start(damagedAtStart: number[]) {
  const damaged = new Set(damagedAtStart);
  const damagedFrom = (from: number) => Math.min(...[...damaged].filter((index) => index >= from));
  const log = new MemoryLog();
  for (const index of [1, 2, 3, 4]) {
    const kind = index === 2 ? EntryKind.Configuration : EntryKind.Command;
    log.append({ index, term: 1, kind, payload: encodeConfiguration(FIVE) });
  }
  log.sync();
  const damage = {
    ...NO_DAMAGE,
    get firstDamaged() {
      return damagedFrom(1);
    },
    damagedFrom,
    isDamaged: (index: number) => damaged.has(index),
    mayBeConfiguration: () => true,
  };
  Object.assign(log, { damage });
  const raft = new Raft({
    id: 1,
    voters: [1, 2, 3],
    log,
    random: { below: () => 0 },
    timing: TIMING,
    flow: DEFAULT_FLOW,
    clockDriftPpmMax: null,
    snapshots: { index: 0 },
    hardState: { term: 1, vote: null },
    appliedIndex: 0,
    nowMs: 0,
  });
  return { raft, log, damaged };
}

function askedForVotes(raft: Raft) {
  raft.takeOutput();
  raft.campaign(1);
  const asked = raft.takeOutput().messages.filter(({ message }) => message.type.endsWith('vote'));
  return asked.map(({ to }) => to);
}

describe('a node with a damaged configuration entry', () => {
  it('does not campaign', () => {
    expect(askedForVotes(start([2]).raft)).toEqual([]);
  });

  it('learns the members once the entry is repaired, also if it found the damage while it read the log again', () => {
    const { raft, log, damaged } = start([1]);
    const entries = log.entries.bind(log);
    log.entries = () => {
      log.entries = entries;
      damaged.add(1).add(2);
      return [];
    };
    damaged.delete(1);
    raft.onDurable(0, 1);
    damaged.clear();
    raft.onDurable(4, 1);
    expect(askedForVotes(raft)).toEqual([2, 3, 4, 5]);
  });

  it('learns the members from a snapshot that replaces the entry', () => {
    const { raft, log, damaged } = start([2]);
    raft.restore(3, 1, 1, FIVE);
    raft.learn(FIVE, 3);
    log.compact(3);
    damaged.clear();
    raft.onDurable(4, 1);
    expect(askedForVotes(raft)).toEqual([2, 3, 4, 5]);
  });

  it('reads the repaired entry before it is compacted, although a later one is still damaged', () => {
    const { raft, log, damaged } = start([2, 4]);
    damaged.delete(2);
    raft.onDurable(3, 1);
    raft.restore(3, 1, 1);
    log.compact(3);
    damaged.clear();
    raft.onDurable(4, 1);
    expect(askedForVotes(raft)).toEqual([2, 3, 4, 5]);
  });

  it('waits for the members of a snapshot that has already replaced the entry', () => {
    const { raft, log, damaged } = start([2]);
    log.compact(3);
    damaged.clear();
    raft.onDurable(4, 1);
    expect(askedForVotes(raft)).toEqual([]);
    raft.restore(3, 1, 1, FIVE);
    raft.learn(FIVE, 3);
    expect(askedForVotes(raft)).toEqual([2, 3, 4, 5]);
  });
});
