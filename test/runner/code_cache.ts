/** Runs before each test file. It keeps the sources without their types, which saves each later process two seconds. */
import { enableCompileCache, flushCompileCache } from 'node:module';
import { afterAll } from 'vitest';

enableCompileCache('node_modules/.cache/test-code');
// Vitest ends its processes by a signal, and Node would only write the cache at an exit.
afterAll(() => flushCompileCache());
