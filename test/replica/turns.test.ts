import { expect, it } from 'vitest';
import { Turns } from '../../src/replica/turns.ts';

function setUp() {
  const [events, tasks] = [[] as string[], [] as (() => void)[]];
  const turns = new Turns(
    { later: (task) => tasks.push(task) },
    (what) => events.push(what === 'messages' ? 'flush messages' : 'flush'),
    ({ message }) => events.push(message),
  );
  const join = (name: string, afterFlush = (): unknown => null): void =>
    turns.join({
      beforeFlush: () => {
        events.push(`${name} sends`);
        return name === 'gatherer' ? 'messages' : 'messages-and-log';
      },
      afterFlush: () => events.push(`${name} applies`) && afterFlush(),
    });
  return { events, tasks, join };
}

it('all replicas send before the one flush, and apply after it', () => {
  const { events, tasks, join } = setUp();
  join('a', () => join('c'));
  join('b');
  expect(tasks.length).toBe(1);
  tasks[0]();
  expect(events.splice(0)).toEqual(['a sends', 'b sends', 'flush', 'a applies', 'b applies']);
  tasks[1]();
  expect(events).toEqual(['c sends', 'flush', 'c applies']);
});

it('an error ends the turn and is reported', () => {
  const { events, tasks, join } = setUp();
  join('a', () => {
    throw new Error('the disk has failed');
  });
  join('b');
  tasks[0]();
  expect(events.slice(3)).toEqual(['a applies', 'the disk has failed']);
});

it('the log waits only if all replicas gather entries', () => {
  const { events, tasks, join } = setUp();
  join('gatherer');
  tasks[0]();
  join('a');
  join('gatherer');
  tasks[1]();
  expect(events.filter((event) => event.startsWith('flush'))).toEqual(['flush messages', 'flush']);
});
