export {
  decodePeerFrame,
  encodePeerFrame,
  frameBytesMax,
  PEER_REVISION,
  type PeerFrame,
  PREAMBLE,
} from './peers/peer_protocol.ts'; // FORWARD
