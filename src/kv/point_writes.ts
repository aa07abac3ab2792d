export { holds } from './conditions.ts'; // FORWARD
