export type { Answer } from './peers/peer_acceptor.ts'; // FORWARD
