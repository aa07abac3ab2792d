import { afterAll, describe, expect, it } from 'vitest';
import { describeExposure, networkOf } from '../../src/cli/node_security.ts';
import { checkPeerTls, securityOf } from '../../src/cli/security_flags.ts';
import { silentLogger } from '../../src/io/logger.ts';
import type { Node } from '../../src/server/node/node.ts';
import { makeAuthority } from '../process/certificates.ts';

const { file, issue, remove } = await makeAuthority();
const { tls } = await issue('node');
const SECRET = 'sixteen characters é';
const SAVED: [string, (text: string) => string | Buffer][] = [
  ['no last line end', (text) => text.trim()],
  ['a mark, CRLF and blanks', (text) => `\ufeff ${text.replaceAll('\n', '\r\n')} \r\n\r\n`],
  ['UTF-16', (text) => Buffer.from(`\ufeff${text}\r\n`, 'utf16le')],
];
const flagsOf = (save = SAVED[0][1]) => ({
  'tls-cert': file('c', save(tls.cert)),
  'tls-key': file('k', save(tls.key)),
  'tls-ca': file('a', save(tls.ca)),
  'tls-peer-name': 'other, node',
  'cluster-secret-file': file('s', save(SECRET)),
});

afterAll(remove);

describe('the security options', () => {
  it.each(SAVED)('accept files with %s', (_name, save) => {
    expect(securityOf(flagsOf(save))).toEqual({
      clientsNeed: 'tls',
      peersNeed: 'certificate',
      clusterSecret: { secret: SECRET, stage: 'require' },
    });
    expect(() => networkOf(flagsOf(save), silentLogger)).not.toThrow();
  });

  it.each([
    [{ 'tls-key': '' }, 'needs --tls-key'],
    [{ 'tls-ca': '', 'tls-clients': 'certificate' }, 'needs --tls-ca'],
    [{ 'cluster-secret-file': file('short', 'short') }, 'fewer than 16'],
    [{ 'cluster-secret-file': file('empty', '\n') }, 'it is empty'],
    [{ 'tls-cert': file('der', Buffer.from([0x30, 0x82, 1])) }, 'not in PEM'],
    [{ 'tls-key': 'nowhere' }, '--tls-key nowhere: ENOENT'],
    [{ 'tls-ca': file('key', tls.key) }, 'cannot be used'],
    [{ 'tls-peer-name': 'other' }, "its common name is 'node'"],
  ])('refuse invalid combination %# and name the cause', (change, why) => {
    const flags = { ...flagsOf(), ...change };
    expect(() => [securityOf(flags), networkOf(flags, silentLogger)]).toThrow(why);
  });

  it('refuse TLS that would leave the traffic between machines unencrypted, unless that is asked for', () => {
    const flags = { ...flagsOf(), 'tls-ca': '' };
    expect(() => checkPeerTls(flags, 'db1.example')).toThrow('not encrypted');
    expect(() => checkPeerTls(flags, '127.0.0.1')).not.toThrow();
    const asked = { ...flags, 'tls-peers': 'accept' };
    expect(() => [checkPeerTls(asked, 'db1.example'), securityOf(asked)]).not.toThrow();
    expect(() => securityOf({ ...flags, 'tls-peers': 'send' })).toThrow('needs --tls-ca');
  });

  it('warn about missing protection when a node listens beyond loopback', () => {
    const node = (needsLogin: boolean) => ({ needsLogin, replica: { isAlone: false } }) as Node;
    expect(describeExposure('localhost', node(false), {})).toBeNull();
    expect(describeExposure('0.0.0.0', node(false), {})).toContain(
      'needs no password, can pose as a node, may talk without TLS',
    );
    expect(describeExposure('0.0.0.0', node(true), { clientsNeed: 'tls' })).toContain(
      'port can pose as a node:',
    );
    expect(
      describeExposure('0.0.0.0', node(true), { clientsNeed: 'tls', peersNeed: 'certificate' }),
    ).toBeNull();
  });
});
