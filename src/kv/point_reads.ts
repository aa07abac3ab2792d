export { answerTooLong } from './answers.ts'; // FORWARD
