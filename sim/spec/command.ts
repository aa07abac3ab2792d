/**
 * One entry of the specification's command table. To model a new command, add an entry to `store_commands.ts` or
 * `connection_commands.ts`. If it needs a new kind of request, add that to `model.ts` too.
 */
import type { Dialect, Draws } from './draws.ts';

/** The syntax of the arguments, in the notation of `usage.ts`: one form, several, or one for each protocol. */
export type Usage = string | string[] | Readonly<Record<Dialect, string>>;

export interface Behaviour<Meaning> {
  /** Draws the command's arguments. */
  readonly draw: (draws: Draws) => string[];
  /** Translates the arguments for the model. */
  readonly means: (args: readonly string[], as: Dialect) => Meaning;
}

export interface Command<Meaning> extends Behaviour<Meaning> {
  readonly usage: Usage;
  /** The kinds of answer that a campaign must see (`outcomes.ts`). */
  readonly outcomes: readonly string[];
}

/** Returns the function that builds the entries of one table. */
export function commandBuilder<Meaning>() {
  return (usage: Usage, outcomes: readonly string[], behaviour: Behaviour<Meaning>): Command<Meaning> => ({
    usage,
    outcomes,
    ...behaviour,
  });
}
