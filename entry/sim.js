/** `sim/index.ts` */
import { built } from './built.js';

export const {
  CHECK_DEFAULTS,
  checkCalls,
  checkListAppend,
  checkModel,
  EmptyHistoryError,
  explain,
  formatHistory,
  HistoryFileError,
  HistoryStream,
  listAppend,
  ModelError,
  parseHistory,
  parseModelHistory,
  playLab,
  runLab,
  testLab,
} = await built('sim/index.js');
