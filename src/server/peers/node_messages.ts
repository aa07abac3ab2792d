/**
 * The types of the messages between nodes that belong to no Raft group. They travel in `snapshot` frames, where all versions
 * ignore unknown types, and begin far above the types of `replica/transfer/codec.ts`. See docs/formats.md, "Snapshot messages".
 */
export const NodeMessage = {
  DiskReport: 32,
  Pulse: 33,
  Revisions: 34,
  KeysWatch: 40,
  KeysWritten: 41,
  StopQuestion: 44,
  StopAnswer: 45,
  PieceRead: 50,
  Piece: 51,
  PieceTouch: 52,
  PieceClose: 53,
  CursorNews: 60,
  CursorQuestion: 61,
  CursorAnswer: 62,
  ClusterPort: 63,
  Sentinel: 64,
  LineJoin: 70,
  LineCall: 71,
  LineComing: 72,
  LineLeave: 73,
  ConsoleQuestion: 80,
  ConsoleAnswer: 81,
} as const;

/** The name of a type, or undefined for one that a later version may send. */
export function nodeMessageName(type: unknown): string | undefined {
  return Object.entries(NodeMessage).find(([, number]) => number === type)?.[0];
}
