export { isQuestion, isResponse } from './routing/run_frames.ts'; // FORWARD
