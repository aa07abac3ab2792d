/** `sim/index.ts` */
import { built } from './built.js';

export const {
  CHECK_DEFAULTS,
  checkCalls,
  checkLinearizability,
  checkModel,
  EmptyHistoryError,
  explain,
  formatHistory,
  formatOperations,
  History,
  HistoryFileError,
  HistoryStream,
  ModelError,
  parseHistory,
  parseModelHistory,
  runLab,
  runScenario,
  runSeed,
  Scheduler,
  SimClock,
  SimDisk,
  SimNetwork,
  SimProcess,
  SimRandom,
  Trace,
} = await built('sim/index.js');
