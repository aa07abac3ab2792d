/**
 * Reads and writes a connected, unencrypted socket without Node's stream layer. That layer allocates 64 KiB for each read
 * and a request object for each write, and defers a task after each. It is still needed for whatever has to queue.
 *
 * Node offers its `onread` option only for dialled sockets, and a socket's descriptor not at all, so this file uses internals.
 * `BareSocket.of` checks for them.
 */

import { writeSync } from 'node:fs';
import type { Socket } from 'node:net';
import { Readable } from 'node:stream';
import { copyWords } from '../../codec/bytes.ts';
import { Slab } from '../../codec/slab.ts';

interface Internals {
  _handle?: { readonly fd?: number; useUserBuffer?(buffer: Uint8Array): void } | null;
  [field: symbol]: unknown;
}

/** All sockets read into this buffer. Each chunk is copied out before the next read. */
const INPUT_BUFFER = new ArrayBuffer(64 * 1024);
const INPUT = new Uint8Array(INPUT_BUFFER);
const INPUT_VIEW = new DataView(INPUT_BUFFER);

/** Short chunks share a slab. It is small, since each idle connection may keep one alive with a part of a command. */
const SLAB = new Slab(2048);
const SHORT_BYTES_MAX = 512;

/** Other runtimes imitate the names of Node's internals, but not all of their behaviour. */
const IS_NODE = process.versions.bun === undefined && process.versions.deno === undefined;

/** The keys under which a socket keeps the buffer and the callback of `onread`. */
let onreadKeys: readonly (symbol | undefined)[] | null = null;

export class BareSocket {
  /** The socket's own counters lack these. */
  writtenBytes = 0;
  readonly #socket: Socket;
  readonly #fd: number;

  private constructor(socket: Socket, fd: number) {
    this.#socket = socket;
    this.#fd = fd;
  }

  /**
   * Null for TLS, on Windows, and if the internals are missing.
   * @param onData Gets the chunks that need not queue. The others arrive as `data` events, in order.
   */
  static of(socket: Socket, onData: (bytes: Uint8Array) => void): BareSocket | null {
    if (!IS_NODE || 'encrypted' in socket) return null;
    const internals = socket as unknown as Internals;
    const handle = internals._handle;
    const fd = handle?.fd ?? -1;
    if (fd < 0 || handle?.useUserBuffer === undefined) return null;
    onreadKeys ??= ['kBuffer', 'kBufferCb'].map((name) =>
      Object.getOwnPropertySymbols(socket).find(({ description }) => description === name),
    );
    const [bufferKey, callbackKey] = onreadKeys;
    if (bufferKey === undefined || callbackKey === undefined) return null;
    const bare = new BareSocket(socket, fd);
    internals[bufferKey] = INPUT;
    internals[callbackKey] = (length: number): boolean => {
      const bytes = copyInput(length);
      if (socket.readableFlowing !== true || socket.readableLength > 0) return socket.push(bytes);
      onData(bytes);
      return true;
    };
    handle.useUserBuffer(INPUT);
    // With `onread`, the socket's own methods read on however much is queued.
    socket.read = Readable.prototype.read;
    socket.resume = Readable.prototype.resume as Socket['resume'];
    return bare;
  }

  /** Returns how many bytes the kernel has taken. The socket must have no write queued. */
  tryWrite(bytes: Uint8Array): number {
    // Another file may have the descriptor's number by now.
    if (this.#socket.destroyed) return 0;
    try {
      const written = writeSync(this.#fd, bytes, 0, bytes.length);
      this.writtenBytes += written;
      return written;
    } catch {
      // The kernel's buffer is full, or the connection is broken. The stream's write waits, or fails too and reports it.
      return 0;
    }
  }
}

function copyInput(length: number): Uint8Array {
  if (length > SHORT_BYTES_MAX) return new Uint8Array(new Uint8Array(INPUT_BUFFER, 0, length));
  const at = SLAB.reserve(length);
  copyWords(SLAB.view, at, INPUT_VIEW, 0, length);
  return new Uint8Array(SLAB.buffer, at, length);
}
