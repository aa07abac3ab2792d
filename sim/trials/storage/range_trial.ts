export type { Contents as Model } from './ordered_model.ts'; // FORWARD
export { ModelCursor } from './store_repair.ts'; // FORWARD
export { tryRepairs as tryRanges } from './store_trial.ts'; // FORWARD
