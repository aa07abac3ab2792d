export { STORE_COMMANDS } from '../../spec/store_commands.ts'; // FORWARD
