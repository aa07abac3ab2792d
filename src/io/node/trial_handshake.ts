/** A handshake of a node with itself, in memory. OpenSSL then applies all its rules: key usage, path length, name constraints. */
import { duplexPair } from 'node:stream';
import { connect, createServer } from 'node:tls';
import type { Credentials, Requirements } from './certificates.ts';

/** Resolves to the reason why a peer would reject these credentials, or to null if it would accept them. */
export function trialHandshake(
  credentials: Credentials,
  { purposes, needsAuthority }: Requirements,
): Promise<string | null> {
  const [serverEnd, clientEnd] = duplexPair();
  const isMutual = needsAuthority && purposes.includes('clientAuth');
  const options = { ...credentials, minVersion: 'TLSv1.3' } as const;
  return new Promise((resolve) => {
    const fail = (error: Error): void => resolve(error.message);
    createServer({ ...options, requestCert: isMutual, rejectUnauthorized: false })
      .on('tlsClientError', fail)
      .on('secureConnection', (socket) => {
        socket.on('error', fail);
        // The client may still reject the server, so success is decided on the client's side.
        if (isMutual && !socket.authorized) resolve(String(socket.authorizationError));
        else socket.write('.');
      })
      .emit('connection', serverEnd);
    connect({
      ...options,
      socket: clientEnd,
      rejectUnauthorized: needsAuthority,
      checkServerIdentity: () => undefined,
    })
      .on('error', fail)
      .on('data', () => resolve(null));
  });
}
