/**
 * Stands in for what the page imports but never calls: Lua's sandbox and its files, the drivers' frontend, and the simulator's
 * profiles and model of the commands, which would double its size.
 */

export function unavailable(): never {
  throw new Error('this is not available in a browser');
}

export const PROFILES = [];

export {
  unavailable as cachedSource,
  unavailable as readBinary,
  unavailable as Sandbox,
  unavailable as DriverSession,
  unavailable as refusalBytes,
  unavailable as createRequire,
  unavailable as describeRequest,
  unavailable as dirname,
  unavailable as profileOfSeed,
  unavailable as readFileSync,
  unavailable as startAudit,
};
