/** The faults and operations of one run of a lab. Only `holds` looks inside. */
export interface Scenario {
  readonly seed: string;
  /** Its faults and operations in time order, one per line. */
  schedule(): string;
}
