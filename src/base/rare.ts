/**
 * Marks for the simulator inside the production code, after FoundationDB's TEST and BUGGIFY (Zhou et al., SIGMOD 2021,
 * section 4).
 *
 * - `sometimes(name)`: tests should reach this line. A campaign reports the marks that it never reached.
 * - `maybe(name)`: both branches are correct, and the simulator may take the rare one often. False in production.
 * - `touches(bytes)`: a record of this size is read or written. The simulator may charge virtual time for it.
 *
 * Without a simulator the marks do nothing, and the build removes each statement that starts with one.
 */
export interface RareProbe {
  sometimes(name: string): void;
  maybe(name: string): boolean;
  touches?(bytes: number): void;
}

let probe: RareProbe | null = null;

/** For the simulator: sends all marks to this probe, or to none. */
export function setRareProbe(next: RareProbe | null): void {
  probe = next;
}

export function sometimes(name: string): void {
  if (probe !== null) probe.sometimes(name);
}

/** Like `sometimes`, for a line that only long campaigns are expected to reach. */
export function rarely(name: string): void {
  if (probe !== null) probe.sometimes(name);
}

export function maybe(name: string): boolean {
  return probe?.maybe(name) ?? false;
}

export function touches(bytes: number): void {
  probe?.touches?.(bytes);
}
