/** `envelopedb/property`: a lab as a property of fast-check. docs/property_tests.md is the manual. */

export { type HoldsOptions, holds } from './holds.ts';
export type { Scenario } from './scenario.ts';
export { type ScenarioOptions, scenarios } from './scenarios.ts';
