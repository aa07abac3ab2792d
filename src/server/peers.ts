export { Peers } from './peers/peers.ts'; // FORWARD
