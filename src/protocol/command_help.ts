export { HELP, HELP_GROUPS } from '../kinds/index.ts'; // FORWARD
