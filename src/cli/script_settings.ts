/** The settings that limit scripts. Those of a group's leader apply. */

import { DEFAULT_SCRIPT_LIMITS as DEFAULTS, type ScriptLimits } from '../kv/transactions/script_limits.ts';
import { bytes, count } from './options.ts';

const MIB = 1024 * 1024;
const GIB = 1024 * MIB;

export const SCRIPT_SETTINGS = {
  'script-steps-max': count(DEFAULTS.stepsMax, 100_000, 1e12, 'Steps of work that a script may take'),
  'script-memory-bytes-max': bytes(
    DEFAULTS.memoryBytesMax,
    32 * MIB,
    GIB,
    "Memory of a script's interpreter",
  ),
  'script-read-bytes-max': bytes(DEFAULTS.readBytesMax, MIB, 1024 * GIB, 'Values that a script may look up'),
  'script-write-bytes-max': bytes(DEFAULTS.writeBytesMax, MIB, GIB, 'Records that a script may change'),
  'script-scan-records-max': count(DEFAULTS.scanRecordsMax, 1000, 1e12, 'Records that a script may scan'),
};

export function scriptLimitsOf(number: (name: keyof typeof SCRIPT_SETTINGS) => number): ScriptLimits {
  return {
    stepsMax: number('script-steps-max'),
    memoryBytesMax: number('script-memory-bytes-max'),
    readBytesMax: number('script-read-bytes-max'),
    writeBytesMax: number('script-write-bytes-max'),
    scanRecordsMax: number('script-scan-records-max'),
  };
}
