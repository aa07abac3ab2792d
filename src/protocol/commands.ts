export type { Verb } from '../kinds/index.ts'; // FORWARD
export { COMMAND_TABLE, COMMANDS } from '../kinds/index.ts'; // FORWARD
