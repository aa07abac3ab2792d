export { takesArgument } from './text_phrases.ts'; // FORWARD
