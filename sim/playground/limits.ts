/** The playground's limits. Going back in time replays a session from its start, so they also bound how long that takes. */

export const FOUNDERS = 3;
export const NODES_MAX = 5;
/** The button splits up to this many shards. A typed command may make more. */
export const SHARDS_MAX = 3;
export const SESSION_US_MAX = 120_000_000;
/** Typed commands can make a cluster much busier, for example with hundreds of shards. */
export const EVENTS_MAX = 500_000;
export const ACTIONS_MAX = 200;
export const COMMAND_CHARACTERS_MAX = 500;
export const SEED_CHARACTERS_MAX = 64;
export const LINK_CHARACTERS_MAX = 32_000;
