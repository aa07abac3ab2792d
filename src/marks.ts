/**
 * `envelopedb/marks`: marks for a lab in your own code. Outside a lab they do nothing. Each
 * process of a lab has its own copy of it, so the lab is found in a global.
 */

export interface MarkListener {
  sometimes(name: string, condition: boolean): void;
  maybe(name: string): boolean;
}

const shared = globalThis as { envelopedbMarks?: MarkListener };

/** Some seed should come here while the condition holds. A campaign lists the marks for which none did. */
export function sometimes(name: string, condition = true): void {
  shared.envelopedbMarks?.sometimes(name, condition);
}

/** Guards a branch that is correct but rare. Some seeds make it true now and then. It is false outside a lab's storm. */
export function maybe(name: string): boolean {
  return shared.envelopedbMarks?.maybe(name) ?? false;
}
