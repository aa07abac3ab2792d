import type { Subcommand } from './args.ts';

export const EXCHANGE_COMMANDS: readonly Subcommand[] = [];
