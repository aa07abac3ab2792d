export { Draws } from '../../spec/draws.ts'; // FORWARD
