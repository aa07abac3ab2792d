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
export { History, type Operation } from './check/history.ts';
export { formatHistory, HistoryFileError, parseHistory, parseModelHistory } from './check/history_file.ts';
export { checkLinearizability, formatOperations, type Verdict } from './check/linearizability.ts';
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
export { runScenario, runSeed } from './database/world/run.ts';
export { SimClock } from './env/clock.ts';
export { SimDisk, type SimDiskOptions } from './env/disk.ts';
export { SimNetwork, type SimNetworkOptions } from './env/network.ts';
export { SimProcess } from './env/process.ts';
export { SimRandom } from './env/random.ts';
export { Scheduler } from './env/scheduler.ts';
export { Trace } from './env/trace.ts';
export type {
  AsyncServices,
  CheckContext,
  ClientContext,
  ClientEnvironment,
  DisturbContext,
  DrawContext,
  Lab,
  LabEnvironment,
  LabFaults,
  LabProcess,
  LabRandom,
  LabSource,
  MachineContext,
  MachineEnvironment,
  OutputLine,
} from './lab/lab.ts';
export { playLab } from './lab/play_lab.ts';
export { type LabOptions, type LabResult, runLab } from './lab/run_lab.ts';
export { type LabTestOptions, testLab } from './lab/test_lab.ts';
