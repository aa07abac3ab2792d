/** What the nodes say of a continuous backup, and what it does about archived objects. */
import { expect, it } from 'vitest';
import { ShardRig } from '../shards/rig.ts';
import { HistoryRig } from './history_rig.ts';

function prepared() {
  const rig = new ShardRig(3);
  rig.client().ask('SET first 1');
  /** What INFO says at each node. */
  const states = (cluster = rig): string[] => [
    ...new Set(
      cluster.machines.map(({ id }) => {
        const { backup_state: state = 'none', backup_age_ms: ageMs } = cluster
          .client(id)
          .fields('INFO stats');
        expect(ageMs !== undefined).toBe(state === 'restorable');
        return state;
      }),
    ),
  ];
  const restart = (): void => {
    for (const { id } of rig.machines) rig.crash(id);
    for (const { id } of rig.machines) rig.boot(id);
    rig.run(3000);
  };
  return { rig, history: new HistoryRig(rig), states, restart };
}

it('the nodes know of a backup that died before its first base, through restarts, until they are told to forget it', () => {
  const { rig, history, states, restart } = prepared();
  expect(states()).toEqual(['none']);
  const archiver = history.start();
  while (history.store.calls === 0) rig.run(1);
  archiver.crash();
  rig.run(1000);
  expect(states()).not.toContain('restorable');
  expect(states()).not.toContain('none');
  restart();
  expect(states()).toEqual(['unheard']);
  expect(rig.client((rig.leader() % 3) + 1).ask('BACKUP FORGET')).toBe('OK');
  rig.run(1000);
  expect(states()).toEqual(['none']);
  restart();
  expect(states()).toEqual(['none']);
});

it('a backup is forgotten only once it has stopped, and a restored cluster has none', () => {
  const { rig, history, states } = prepared();
  rig.operate('SHARD SPLIT INTO 2');
  const archiver = history.start();
  rig.run(3000);
  const forget = (): string[] => {
    expect(rig.client().ask('BACKUP FORGET')).toBe('OK');
    rig.run(3000);
    return states();
  };
  expect(forget()).toEqual(['restorable']);
  expect(states(history.restore())).toEqual(['none']);
  archiver.crash();
  expect(forget()).toEqual(['none']);
});

it('a single backup is not remembered', () => {
  const { rig, history, states } = prepared();
  history.start(null);
  rig.run(3000);
  expect(states()).toEqual(['none']);
});

it('the nodes name no moment once the backup has found that its base is gone', () => {
  const { rig, history, states } = prepared();
  const archiver = history.start();
  rig.run(3000);
  archiver.crash();
  const { objects } = history.store;
  const lose = (): void => {
    for (const name of history.store.names('pieces/')) objects.delete(name);
  };
  lose();
  history.store.onPut = (name) => void (name.startsWith('pieces/') && rig.machine(1).clock.later(lose));
  history.start();
  rig.run(8000);
  expect(states()).toEqual(['unrestorable']);
});

it.each(['pieces/', 'log/', 'bases/'])('archived objects in %s are replaced by a new base', (folder) => {
  const { rig, history } = prepared();
  const archiver = history.start();
  rig.run(3000);
  rig.client().ask('SET second 2');
  rig.run(2000);
  archiver.crash();
  const names = history.store.names(folder);
  for (const name of folder === 'log/' ? names : names.slice(0, 1)) history.store.archived.add(name);
  expect(history.verify().join()).toContain('is archived');
  history.start();
  rig.run(3000);
  expect(history.eventsOf('base')).toHaveLength(2);
  // Without the old log, nothing proves that the new chain continues it.
  const name = folder === 'log/' ? history.names().at(-1) : null;
  expect(history.restore(undefined, 'server', name).client().ask('KEYS *').sort()).toEqual([
    'first',
    'second',
  ]);
});
