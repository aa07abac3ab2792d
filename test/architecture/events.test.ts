/** The manual lists every event that a node logs. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** Matches a logger call with its level and event, or the `event` field of an ongoing problem, which is always a warning. */
const CALL = /\.log\(\s*([^,()]+),\s*([^,()]+)[,)]|\bevent: ('[^']+')/g;
/** Matches a call that only forwards a problem's event. */
const PASSED_ON = /^problem\.(event|endEvent)$/;

function eventsToLookUp(): Set<string> {
  const events = new Set<string>();
  for (const path of readdirSync(join(ROOT, 'src'), { recursive: true, encoding: 'utf8' })) {
    if (!path.endsWith('.ts')) continue;
    for (const [call, , logged, problem] of readFileSync(join(ROOT, 'src', path), 'utf8').matchAll(CALL)) {
      const event = problem ?? logged ?? '';
      if (PASSED_ON.test(event) || path === 'io/logger.ts') continue;
      expect(event, `${path}: ${call} names its event`).toMatch(/^'[a-z-]+'$/);
      events.add(event.slice(1, -1));
    }
  }
  return events;
}

it('the manual lists the events that a node logs', () => {
  const manual = ['troubleshooting', 'monitoring']
    .map((page) => readFileSync(join(ROOT, `docs/${page}.md`), 'utf8'))
    .join();
  const events = eventsToLookUp();
  expect(events).toContain('node-failed');
  expect(events).toContain('peer-unreachable');
  const missing = [...events].filter((event) => !new RegExp(`\`${event}[ \`]`).test(manual));
  expect(missing).toEqual([]);
});
