/** An authority made for one test, and certificates of it for loopback, in a temporary directory. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { generate } from 'selfsigned';

const KIND = { keyType: 'ec', algorithm: 'sha256' } as const;

export type Authority = Awaited<ReturnType<typeof makeAuthority>>;

export async function makeAuthority() {
  const directory = mkdtempSync(join(tmpdir(), 'envelopedb-tls-'));
  const file = (name: string, content: string | Uint8Array): string => {
    writeFileSync(join(directory, name), content);
    return join(directory, name);
  };
  const root = await generate([{ name: 'commonName', value: 'test authority' }], {
    ...KIND,
    extensions: [
      { name: 'basicConstraints', cA: true, critical: true },
      { name: 'keyUsage', keyCertSign: true, critical: true },
    ],
  });
  const caFile = file('ca.crt', root.cert);
  /** Issued again, a name's files are replaced. */
  const issue = async (name = 'envelopedb-node') => {
    const { cert, private: key } = await generate([{ name: 'commonName', value: name }], {
      ...KIND,
      ca: { cert: root.cert, key: root.private },
      extensions: [{ name: 'subjectAltName', altNames: [{ type: 7, ip: '127.0.0.1' }] }],
    });
    const flags = [
      '--tls-cert',
      file(`${name}.crt`, cert),
      '--tls-key',
      file(`${name}.key`, key),
      '--tls-ca',
      caFile,
    ];
    return { tls: { ca: root.cert, cert, key }, flags };
  };
  return {
    ca: root.cert,
    caFile,
    file,
    issue,
    remove: () => rmSync(directory, { recursive: true, force: true }),
  };
}
