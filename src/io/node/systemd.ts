/** sd_notify(3): one datagram to the socket that `NOTIFY_SOCKET` names. Node has no such sockets, so the C library sends it. */
import type { Logger } from '../logger.ts';
import { loadKoffi } from './koffi.ts';

const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const MSG_DONTWAIT = 0x40;

export function notifySystemd(state: 'READY=1' | 'STOPPING=1', logger: Logger): void {
  const path = process.env.NOTIFY_SOCKET;
  if (!path || process.platform !== 'linux') return;
  const why = send(path, state);
  if (why !== null) logger.log('warn', 'systemd-not-notified', { socket: path, why });
}

/** Returns the reason for a failure, or null on success. */
function send(path: string, text: string): string | null {
  const koffi = loadKoffi();
  if (koffi === null) return 'the optional package koffi is missing';
  const library = koffi.load(null);
  const [socket, sendto, close] = [
    'int socket(int, int, int)',
    'long sendto(int, const char *, size_t, int, const void *, unsigned int)',
    'int close(int)',
  ].map((declaration) => library.func(declaration) as (...args: unknown[]) => number);
  // A leading @ stands for the zero byte of an abstract name.
  const address = Buffer.concat([
    Buffer.from(Uint16Array.of(AF_UNIX).buffer),
    Buffer.from(path.replace(/^@/, '\0')),
  ]);
  const descriptor = socket(AF_UNIX, SOCK_DGRAM, 0);
  const isSent =
    descriptor >= 0 && sendto(descriptor, text, text.length, MSG_DONTWAIT, address, address.length) >= 0;
  const why = isSent ? null : `errno ${koffi.errno()}`;
  if (descriptor >= 0) close(descriptor);
  return why;
}
