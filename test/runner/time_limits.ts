/** Vitest runs this before each file. The limits only catch hangs, so they leave room for a machine several times slower than usual. */
import { relative, sep } from 'node:path';
import { expect, vi } from 'vitest';
import { IS_LONG } from '../long.ts';
import { type Group, groupOf } from './tiers.ts';

const LIMITS_MS: Partial<Record<Group, number>> = { quick: 90_000, slow: 300_000 };

const file = relative('.', expect.getState().testPath ?? '').replaceAll(sep, '/');
const limitMs = IS_LONG ? 3_600_000 : (LIMITS_MS[groupOf(file)] ?? 600_000);
vi.setConfig({ testTimeout: limitMs, hookTimeout: limitMs });
