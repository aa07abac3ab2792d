export { lastReadOf, ReadRequests } from './peers/last_read.ts'; // FORWARD
