import type { Subcommand } from './args.ts';

export const CONSOLE_COMMANDS: readonly Subcommand[] = [];
