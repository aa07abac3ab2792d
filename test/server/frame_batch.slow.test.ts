/** The frames of one turn, as a peer reads them. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { concatBytes } from '../../src/codec/bytes.ts';
import { FrameReader } from '../../src/codec/frame.ts';
import { FrameBatch } from '../../src/server/peers/frame_batch.ts';
import { decodePeerFrames, type PeerFrame } from '../../src/server/peers/peer_protocol.ts';
import { runs } from '../long.ts';

const frameOf = (bytes: number, group: number): PeerFrame => ({
  kind: 'raft',
  group,
  message: [new Uint8Array(bytes).fill(group), { unusual: bytes % 3 === 0 }].slice(
    0,
    bytes % 7 === 0 ? 2 : 1,
  ),
});

/** Sends the frames in one turn, and returns them as they are bundled. */
function send(frames: readonly PeerFrame[]): PeerFrame[][] {
  const written: Uint8Array[] = [];
  const clock = { later() {}, monotonicMs: () => 0 };
  const connection = { bufferedBytes: 0, write: (bytes: Uint8Array) => written.push(bytes) > 0 };
  const batch = new FrameBatch(clock as never, connection as never, () => {});
  for (const frame of frames) batch.push(frame);
  batch.flush();
  const reader = new FrameReader(1024 * 1024);
  reader.push(concatBytes(written));
  const bundles: PeerFrame[][] = [];
  for (let body = reader.next(); body !== null; body = reader.next()) bundles.push(decodePeerFrames(body));
  return bundles;
}

const lengthsOf = (sizes: number[]): number[] => send(sizes.map(frameOf)).map(({ length }) => length);

it('short frames share one bundle', () => expect(lengthsOf([1, 2, 300])).toEqual([3]));

it.each([20_000, 200_000])('short frames do not wait for the end of a frame of %d bytes', (bytes) => {
  expect(lengthsOf([1, 2, bytes, 3, 4])).toEqual([2, 1, 2]);
});

it('frames of any sizes arrive whole and in order', async () => {
  const size = fc.oneof(fc.nat(50), fc.nat(9000), fc.constantFrom(65_535, 65_536));
  await fc.assert(
    fc.property(fc.array(size, { maxLength: 8 }), (sizes) => {
      const frames = sizes.map(frameOf);
      const shown = (all: PeerFrame[]) =>
        JSON.stringify(all, (_name, field) =>
          field instanceof Uint8Array ? Buffer.from(field).toString('hex') : field,
        );
      expect(shown(send(frames).flat())).toBe(shown(frames));
    }),
    { numRuns: runs(100) },
  );
});

it('an empty body is malformed', () => {
  expect(() => decodePeerFrames(new Uint8Array(0))).toThrow('it is empty');
});
