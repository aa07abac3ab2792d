import { describe, expect, it } from 'vitest';
import { parseUrl } from '../../../src/client/driver/url.ts';
import { connect } from '../../../src/client/index.ts';

describe('the URL', () => {
  it('needs only a host', () => {
    expect(parseUrl('envelopedb://db')).toEqual({
      addresses: [{ host: 'db', port: 9001 }],
      user: '',
      password: null,
      bucket: 'default',
      tls: null,
    });
  });

  it('names a login, several nodes, a bucket and the files for TLS', () => {
    expect(
      parseUrl('envelopedbs://a%40b:p%2Fw:d@one:1,two,[::1],[::2]:3/my%C3%A4?ca=/a%20b&cert=c&key=k'),
    ).toEqual({
      addresses: [
        { host: 'one', port: 1 },
        { host: 'two', port: 9001 },
        { host: '::1', port: 9001 },
        { host: '::2', port: 3 },
      ],
      user: 'a@b',
      password: 'p/w:d',
      bucket: 'myä',
      tls: { ca: '/a b', cert: 'c', key: 'k' },
    });
  });

  it('tells an empty password from none', () => {
    expect(['u@db', 'u:@db', ':p@db/'].map((rest) => parseUrl(`envelopedb://${rest}`).password)).toEqual([
      null,
      '',
      'p',
    ]);
  });

  it.each([
    'redis://u:secret@db',
    'u:secret@db:9001',
    'envelopedb://u:secret@',
    'envelopedb://u:secret@db,',
    'envelopedb://u:secret@db:',
    'envelopedb://u:secret@db:0',
    'envelopedb://u:secret@db:65536',
    'envelopedb://u:secret@::1',
    'envelopedb://u:secret@[db]',
    'envelopedb://u:secret@db/a/b',
    'envelopedb://u:secret/x@db',
    'envelopedb://u:secret%zz@db',
    'envelopedb://u:secret@db?ca=file',
    'envelopedbs://u:secret@db?password=secret',
    'envelopedbs://u:secret@db?ca=',
    'envelopedbs://u:secret@db?ca=no-such-file',
  ])('%s is refused without showing the password', async (url) => {
    await expect(connect(url)).rejects.toMatchObject({
      code: 'INVALID',
      message: expect.not.stringContaining('secret'),
    });
  });

  it('must ask for TLS if the options have certificates', async () => {
    await expect(connect('envelopedb://db', { tls: { ca: 'text' } })).rejects.toThrow('envelopedbs://');
    await expect(connect('envelopedbs://db', { tls: { cert: 'text' } })).rejects.toThrow(
      'cert and key go together',
    );
  });
});
