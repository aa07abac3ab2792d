export { Reading, SteppedReading } from '../../kv/reading.ts'; // FORWARD
