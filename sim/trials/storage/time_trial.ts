export { tryTime } from './command_trial.ts'; // FORWARD
