/** A known bug to plant: it replaces one piece of text in a copy of the sources. */
export interface Mutant {
  readonly name: string;
  readonly what: string;
  /** In a blind set: the bug does harm only after a crash, a cut, damage, a lost message, a wrong clock or an upgrade. */
  readonly needsFault?: true;
  readonly file: string;
  /** Must occur exactly once in the file. */
  readonly find: string;
  readonly replace: string;
}
