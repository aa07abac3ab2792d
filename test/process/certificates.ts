/** Creates a certificate authority for one test and issues loopback certificates, in a temporary directory. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { generate } from 'selfsigned';

const KIND = { keyType: 'ec', algorithm: 'sha256' } as const;

export type Authority = Awaited<ReturnType<typeof makeAuthority>>;

type Options = NonNullable<Parameters<typeof generate>[1]>;
/** Overrides for the default certificate. */
export type Traits = Pick<Options, 'notBeforeDate' | 'notAfterDate' | 'extensions' | 'keyType' | 'ca'>;

export const AUTHORITY_EXTENSIONS: NonNullable<Options['extensions']> = [
  { name: 'basicConstraints', cA: true, critical: true },
  { name: 'keyUsage', keyCertSign: true, critical: true },
];

/** Returns a validity period, in days from now. */
export function days(from: number, to: number): Traits {
  const [notBeforeDate, notAfterDate] = [from, to].map((day) => new Date(Date.now() + day * 86_400_000));
  return { notBeforeDate, notAfterDate };
}

export async function makeAuthority(traits: Traits = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'envelopedb-tls-'));
  const file = (name: string, content: string | Uint8Array): string => {
    writeFileSync(join(directory, name), content);
    return join(directory, name);
  };
  const root = await generate([{ name: 'commonName', value: 'test authority' }], {
    ...KIND,
    extensions: AUTHORITY_EXTENSIONS,
    ...traits,
  });
  const caFile = file('ca.crt', root.cert);
  /**
   * Issuing a name again replaces its files. If `ca` is given, that intermediate authority signs and is appended to the
   * file.
   */
  const issue = async (name = 'envelopedb-node', { extensions = [], ...others }: Traits = {}) => {
    const { cert: own, private: key } = await generate([{ name: 'commonName', value: name }], {
      ...KIND,
      ca: { cert: root.cert, key: root.private },
      extensions: [{ name: 'subjectAltName', altNames: [{ type: 7, ip: '127.0.0.1' }] }, ...extensions],
      ...others,
    });
    const cert = others.ca === undefined ? own : `${own}\n${others.ca.cert}`;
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
    intermediate: async (more: Traits = {}) =>
      (await issue('intermediate', { extensions: AUTHORITY_EXTENSIONS, ...more })).tls,
    remove: () => rmSync(directory, { recursive: true, force: true }),
  };
}

/** Those of `deploy/certificates.sh`, which needs OpenSSL. Python requires key identifiers, and `selfsigned` writes none. */
export function makeDeployedCertificates() {
  const directory = mkdtempSync(join(tmpdir(), 'envelopedb-tls-'));
  execFileSync('sh', [fileURLToPath(new URL('../../deploy/certificates.sh', import.meta.url)), directory]);
  const [caFile, cert, key] = ['ca.crt', 'node.crt', 'node.key'].map((name) => join(directory, name));
  return {
    ca: readFileSync(caFile, 'utf8'),
    caFile,
    flags: ['--tls-cert', cert, '--tls-key', key, '--tls-ca', caFile],
    remove: () => rmSync(directory, { recursive: true, force: true }),
  };
}
