/** The options and the result of a simulated run. */

/** `failure` is null when every check held. */
export interface RunResult {
  readonly seed: string;
  readonly failure: Failure | null;
  readonly simulatedSeconds: number;
  readonly events: number;
  readonly operations: number;
  /** The most operations that the linearizability check held in memory at once. */
  readonly operationsHeldMax: number;
  /** 1 if the incremental check gave up and the history was checked as a whole; else 0. */
  readonly wholeChecks: number;
  /** 1 if the whole history was also too hard to check; else 0. */
  readonly undecided: number;
  /** The number of injected faults. */
  readonly faults: number;
  readonly crashes: number;
  readonly elections: number;
  readonly entries: number;
  /** Names of the `sometimes` marks that the run reached, sorted. */
  readonly marks: readonly string[];
  /** The number of disk errors and cases of disk damage. */
  readonly injuries: number;
  /** The number of machines that are down permanently. */
  readonly machinesLost: number;
  /** 1 if too many machines were damaged and the cluster did not recover; else 0. */
  readonly waited: number;
  readonly hash: string;
  /** The features that the run's storm has combined. */
  readonly features?: readonly (readonly string[])[];
  /** Only for a user's lab. The timeline of faults and operations is empty unless the run failed. */
  readonly lab?: {
    readonly successes: number;
    readonly timeline: string;
    /** The marks that the run has passed only while their condition was false. */
    readonly missedMarks: readonly string[];
  };
}

export interface Failure {
  readonly check: string;
  readonly message: string;
}

export interface RunOptions {
  readonly stormMs: number;
  /** One line per traced event. */
  readonly onLine?: (line: string) => void;
}
