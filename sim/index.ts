/** `envelopedb/sim`: the simulator as a library, for testing your own code. */

export type { Clock, Timer } from '../src/io/clock.ts';
export type { AppendFile, Disk, ReadFile } from '../src/io/disk.ts';
export type { Address, Connection, ConnectionHandler, Listener, Network } from '../src/io/network.ts';
export type { Random } from '../src/io/random.ts';
export {
  CHECK_DEFAULTS,
  type CheckOptions,
  checkCalls,
  type Verdict as CallsVerdict,
} from './check/check_calls.ts';
export { EmptyHistoryError } from './check/empty_history.ts';
export { explain } from './check/explain.ts';
export { formatHistory, HistoryFileError, parseHistory, parseModelHistory } from './check/history_file.ts';
export { checkListAppend } from './check/list_append/check_list_append.ts';
export {
  type DrawnListStep,
  type ListAppendOptions,
  type ListAppendWorkload,
  listAppend,
} from './check/list_append/list_append.ts';
export type {
  Anomaly,
  AnomalyName,
  ConsistencyLevel,
  ListAppendCheckOptions,
  ListAppendVerdict,
  ListCall,
  ListStep,
} from './check/list_append/types.ts';
export type { Call, Op, Result } from './check/model.ts';
export {
  checkModel,
  type Model,
  type ModelCall,
  ModelError,
  type ModelOptions,
  type ModelVerdict,
} from './check/own_model.ts';
export type { Order } from './check/problem.ts';
export { HistoryStream, type StreamVerdict } from './check/stream.ts';
export type { PartOptions as StreamOptions } from './check/stream_part.ts';
export type { RunResult } from './database/world/result.ts';
export type {
  AsyncServices,
  CheckContext,
  ClientContext,
  ClientEnvironment,
  DisturbContext,
  DrawContext,
  FailoverCalls,
  Lab,
  LabEnvironment,
  LabFaults,
  LabNodeSettings,
  LabProcess,
  LabRandom,
  LabSource,
  MachineContext,
  MachineEnvironment,
  OutputLine,
  PromoteOptions,
} from './lab/lab.ts';
export { playLab } from './lab/play_lab.ts';
export { type LabOptions, type LabResult, runLab } from './lab/run_lab.ts';
export { type LabTestOptions, testLab } from './lab/test_lab.ts';
