/** Which TLS files a node accepts, at startup and while it runs. */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { generate } from 'selfsigned';
import { afterAll, describe, expect, it, vi } from 'vitest';
import { checkHandshake, networkOf } from '../../src/cli/node_security.ts';
import { accessOf } from '../../src/cli/security_flags.ts';
import { silentLogger } from '../../src/io/logger.ts';
import type { Credentials } from '../../src/io/node/certificates.ts';
import { days, makeAuthority, type Traits } from '../process/certificates.ts';

const authorities = await Promise.all([{}, {}, days(-9, -1)].map(makeAuthority));
const [ours, foreign, expired] = authorities;
afterAll(() => {
  for (const { remove } of authorities) remove();
});

const issued = async (traits: Traits = {}, by = ours) => (await by.issue('node', traits)).tls;
const only = (purpose: string): Traits => ({ extensions: [{ name: 'extKeyUsage', [purpose]: true }] });
const good = await issued();
const intermediate = await ours.intermediate();
const chained = await issued({ ca: intermediate });
const ofForeign = { ...(await issued({}, foreign)), ca: ours.ca };
const [pinned, otherPinned] = [await selfSigned(), await selfSigned()];
const locked = createPrivateKey(good.key).export({
  type: 'pkcs8',
  format: 'pem',
  cipher: 'aes-128-cbc',
  passphrase: 'secret',
});

const UNUSABLE: [name: string, files: Credentials, why: RegExp][] = [
  ['an expired certificate', await issued(days(-2, -1)), /the certificate 'CN=node' expired on .* GMT/],
  ['a certificate of tomorrow', await issued(days(1, 2)), /'CN=node' is not valid before .* GMT/],
  ['the key of another certificate', { ...good, key: chained.key }, /key does not match/],
  [
    'a key of another type',
    { ...good, key: (await issued({ keyType: 'rsa' }, await rsaAuthority())).key },
    /key does not match/,
  ],
  ['a key with a passphrase', { ...good, key: String(locked) }, /has a passphrase/],
  ['another authority of the same name', ofForeign, /issued by 'CN=test authority', and no chain/],
  ['a self-signed certificate', { ...pinned, ca: ours.ca }, /no chain/],
  [
    'a chain that avoids the trusted intermediate',
    { ...good, ca: markedTrusted(intermediate.cert) },
    /handshake/,
  ],
  ['a missing intermediate', { ...chained, cert: chained.cert.split(/(?=-----BEGIN)/)[0] }, /no chain/],
  ['a chain that is cut short', { ...chained, cert: chained.cert.slice(0, -99) }, /certificate 2 .* damaged/],
  ['a certificate for clients only', await issued(only('clientAuth')), /lacks serverAuth/],
  ['a certificate for servers only', await issued(only('serverAuth')), /lacks clientAuth/],
  ['an expired authority', await issued({}, expired), /the authority 'CN=test authority' expired/],
  [
    'an expired intermediate',
    await issued({ ca: await ours.intermediate(days(-2, -1)) }),
    /the authority 'CN=intermediate' expired/,
  ],
  [
    'a key that may not sign',
    await issued({ extensions: [{ name: 'keyUsage', dataEncipherment: true }] }),
    /a handshake with them fails: .*purpose/i,
  ],
  [
    'an issuer that is no authority',
    await issued({ ca: (await ours.issue('ann')).tls }),
    /a handshake with them fails/,
  ],
];

async function selfSigned() {
  const { cert, private: key } = await generate([{ name: 'commonName', value: 'node' }], {
    keyType: 'ec',
    algorithm: 'sha256',
  });
  return { cert, key };
}

/** Marks the certificate as `openssl x509 -addtrust serverAuth -addtrust clientAuth` does. */
function markedTrusted(cert: string): string {
  const purposes = Buffer.from('3016301406082b0601050507030106082b06010505070302', 'hex');
  const text = Buffer.concat([new X509Certificate(cert).raw, purposes]).toString('base64');
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${text.match(/.{1,64}/g)?.join('\n')}\n-----END TRUSTED CERTIFICATE-----\n`;
}

async function rsaAuthority() {
  const authority = await makeAuthority({ keyType: 'rsa' });
  authorities.push(authority);
  return authority;
}

/** Writes the files. Without `peerName` the flags are those of a standalone server. */
function flagsOf(name: string, { cert, key, ca = '' }: Credentials, peerName = 'node') {
  return {
    'tls-cert': ours.file(`${name}.1`, cert),
    'tls-key': ours.file(`${name}.2`, key),
    'tls-ca': ca && ours.file(`${name}.3`, ca),
    'tls-peer-name': peerName,
  };
}

async function start(flags: ReturnType<typeof flagsOf>): Promise<void> {
  networkOf(flags, silentLogger);
  await checkHandshake(flags);
}

function running(name: string, peerName?: string) {
  const events: string[] = [];
  const { tls } = networkOf(flagsOf(name, good, peerName), {
    log: (_level, event, fields) => events.push(`${event} ${fields?.why ?? ''}`.trim()),
  });
  return { events, context: () => tls?.dialling.secureContext };
}

describe('a node that starts', () => {
  it.each(UNUSABLE)('refuses %s', async (name, files, why) => {
    await expect(start(flagsOf(`start ${name}`, files))).rejects.toThrow(why);
  });

  it.each<[string, Credentials]>([
    ['a chain', chained],
    ['a chain that includes its root', { ...chained, cert: `${chained.cert}\n${ours.ca}` }],
    ['key and certificate in one file', { ...good, cert: `${good.key}\n${good.cert}` }],
    ['an expired authority beside its own', { ...good, ca: `${expired.ca}\n${ours.ca}` }],
    ['an intermediate that is marked as trusted', { ...chained, ca: markedTrusted(intermediate.cert) }],
    ['the self-signed certificates of the other nodes as authorities', { ...pinned, ca: otherPinned.cert }],
    ['no authorities', { ...chained, ca: undefined }],
  ])('accepts %s', (name, files) => start(flagsOf(name, files)));

  it('accepts a server certificate from any authority when it has no peers', async () => {
    const files = { ...(await issued(only('serverAuth'), foreign)), ca: ours.ca };
    await start(flagsOf('public', files, ''));
    await expect(start(flagsOf('public', { ...files, ca: expired.ca }, ''))).rejects.toThrow('expired');
  });
});

describe.concurrent('a node that runs', () => {
  it('keeps its certificates and logs the cause when unusable files replace them', async () => {
    const cases = [...UNUSABLE, ['standalone', ofForeign, /no chain/, ''] as const];
    await Promise.all(
      cases.map(async ([name, files, why, peerName]) => {
        const { events, context } = running(name, peerName);
        const before = context();
        flagsOf(name, files);
        await vi.waitUntil(() => events.length > 0, 10_000);
        expect(events, name).toEqual([expect.stringMatching(why)]);
        expect(events[0]).toMatch(/^tls-not-reloaded/);
        expect(context()).toBe(before);
      }),
    );
  });

  it('loads a certificate as soon as it becomes valid', async () => {
    const files = await issued({ ...days(0, 1), notBeforeDate: new Date(Date.now() + 5000) });
    const { events } = running('early');
    flagsOf('early', files);
    await vi.waitUntil(() => events.includes('tls-reloaded'), 15_000);
    expect(events).toEqual([expect.stringContaining('not valid before'), 'tls-reloaded']);
  });
});

it('a client command reports that its own certificate has expired', async () => {
  const files = await issued(days(-2, -1));
  expect(() => accessOf(flagsOf('client', files))).toThrow("'CN=node' expired on");
});
