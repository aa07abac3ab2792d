/** The S3 store against a scripted server on loopback: faults, limits and settings that a sound server does not show. */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { parseS3Address } from '../../src/io/node/objects/s3_address.ts';
import { readS3Settings } from '../../src/io/node/objects/s3_settings.ts';
import { S3Store } from '../../src/io/node/objects/s3_store.ts';
import { S3Transport } from '../../src/io/node/objects/s3_transport.ts';
import { SealedStore } from '../../src/io/node/objects/sealed_store.ts';
import { s3Environment, useEnvironment } from '../backup/s3_servers.ts';
import { makeAuthority } from '../process/certificates.ts';
import { callsOf, scratchFile } from './object_calls.ts';

type Request = IncomingMessage & { body: Buffer };
type Answer = (response: ServerResponse, request: Request) => unknown;

const BYTES = Buffer.from('bytes');
const ok =
  (body = ''): Answer =>
  (response) =>
    response.writeHead(200, { etag: '"1"' }).end(body);
const error =
  (status: number, code: string, headers = {}, more = ''): Answer =>
  (response) =>
    response
      .writeHead(status, headers)
      .end(`<Error><Code>${code}</Code><Message>No.</Message>${more}</Error>`);
const page = (keys: string[], token = ''): Answer =>
  ok(`<ListBucketResult><IsTruncated>${token !== ''}</IsTruncated><NextContinuationToken>${token}</NextContinuationToken>
    ${keys.map((key) => `<Contents><Key>p/${key}</Key></Contents>`).join('')}</ListBucketResult>`);
const cutShort: Answer = (response) =>
  response.writeHead(200, { 'content-length': 99 }).write('by', () => response.destroy());
const failure = (code: string, text: string) => ({ code, message: expect.stringContaining(text) });

afterEach(() => void vi.unstubAllEnvs());

/** Gives the answers in turn, and repeats the last. The SDK makes one attempt unless a test asks for more. */
async function serve(answers: Answer[], tls?: object) {
  const requests: Request[] = [];
  const server = tls === undefined ? createServer() : createSecureServer(tls);
  server.on('request', async (incoming: IncomingMessage, response: ServerResponse) => {
    const request = Object.assign(incoming, { body: await buffer(incoming).catch(() => Buffer.alloc(0)) });
    answers[Math.min(requests.push(request), answers.length) - 1](response, request);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const endpoint = `http${tls === undefined ? '' : 's'}://127.0.0.1:${(server.address() as AddressInfo).port}`;
  useEnvironment({ ...s3Environment(endpoint), AWS_MAX_ATTEMPTS: '1' });
  return { requests, server, endpoint };
}

async function open(options = {}): Promise<S3Store> {
  const store = await S3Store.open(parseS3Address('s3://bucket/p'), options);
  onTestFinished(() => store.close());
  return store;
}

describe('a failing endpoint', () => {
  it('that is down is named', async () => {
    const { server, endpoint } = await serve([]);
    await once(server.close(), 'close');
    await expect((await open()).get('a')).rejects.toMatchObject(
      failure('STORE_UNAVAILABLE', `s3://bucket/p/a at ${endpoint}`),
    );
  });

  it.each<[string, Answer]>([
    ['before it answers', () => {}],
    ['within a body', (response) => response.writeHead(200).write('by')],
    ['within an error', (response) => response.writeHead(500).write('<')],
  ])('that hangs %s fails each call', async (_, answer) => {
    await serve([answer]);
    const store = await open({ stallMs: 50 });
    const calls = [store.get('a'), store.put('a', BYTES), store.list('', ''), store.remove(['a'])];
    await Promise.all(
      calls.map((call) => expect(call).rejects.toMatchObject(failure('STORE_UNAVAILABLE', 'stalled'))),
    );
  });

  it('that hangs gets more time for a large upload', async () => {
    await serve([() => {}]);
    const store = await open({ stallMs: 25 });
    await expect(store.put('a', Buffer.alloc(1 << 20))).rejects.toThrow('stalled for 0.1 s');
  });

  it('that hangs loses its connection when the store closes', async () => {
    const { requests } = await serve([() => {}]);
    const store = await open({ stallMs: 1e8 });
    const failed = expect(store.get('a')).rejects.toThrow();
    await vi.waitUntil(() => requests.length > 0, { timeout: 60_000, interval: 5 });
    store.close();
    await Promise.all([failed, once(requests[0].socket, 'close')]);
  });

  it.each<[string, Answer, string, string]>([
    ['503', error(503, 'SlowDown'), 'STORE_UNAVAILABLE', 'SlowDown'],
    [
      "a proxy's 502",
      (response) => response.writeHead(502).end('<html><hr>Bad'),
      'STORE_UNAVAILABLE',
      'HTTP 502',
    ],
    ['half a body', cutShort, 'STORE_UNAVAILABLE', 'the connection broke'],
    ['403', error(403, 'AccessDenied'), 'STORE_REFUSED', 's3:ListBucket'],
    [
      "a web server's 404",
      (response) => response.writeHead(404).end('Not found'),
      'STORE_REFUSED',
      'AWS_ENDPOINT_URL',
    ],
  ])('that answers %s says so', async (_, answer, code, text) => {
    await serve([answer]);
    const store = await open();
    await expect(store.get('a')).rejects.toMatchObject(failure(code, text));
    await expect(store.list('', '')).rejects.toMatchObject(failure(code, text));
    await expect(store.put('a', BYTES)).rejects.toMatchObject(failure(code, text));
  });

  it('that is no S3 server, but answers 200, stores nothing and is not empty', async () => {
    await serve([(response) => response.end('<html><body>Welcome</body></html>')]);
    const store = await open();
    await expect(store.list('', '')).rejects.toMatchObject(failure('STORE_REFUSED', 'AWS_ENDPOINT_URL'));
    await expect(store.put('a', BYTES)).rejects.toMatchObject(failure('STORE_REFUSED', 'AWS_ENDPOINT_URL'));
  });

  it('is retried, with the whole body', async () => {
    const { requests } = await serve([error(500, 'InternalError'), ok(), cutShort, ok('bytes')]);
    vi.stubEnv('AWS_MAX_ATTEMPTS', undefined);
    const store = await open();
    await store.put('a', BYTES);
    expect(requests.map(({ body }) => body)).toEqual([BYTES, BYTES]);
    expect(await store.get('a')).toEqual(BYTES);
  });
});

it('a transfer may take any time while it moves, but a trickle is a stall', async () => {
  const refresh = vi.spyOn(Object.getPrototypeOf(setTimeout(() => {})), 'refresh');
  onTestFinished(() => refresh.mockRestore());
  const extensions = async (upload: Uint8Array, download: Buffer[]): Promise<number> => {
    const handle = async ({ body }: { body?: unknown }) => {
      await buffer(body as Readable);
      return { response: { headers: {}, body: Readable.from(download) } };
    };
    refresh.mockClear();
    await new S3Transport({ handle, destroy() {} }, 1e8).handle({ headers: {}, body: upload });
    return refresh.mock.calls.length;
  };
  expect(await extensions(Buffer.alloc(1 << 20), [])).toBeGreaterThanOrEqual(64);
  expect(await extensions(BYTES, Array(64).fill(Buffer.alloc(1 << 14)))).toBeGreaterThanOrEqual(64);
  expect(await extensions(BYTES, Array(64).fill(BYTES))).toBeLessThan(4);
});

describe('a request', () => {
  it('has only the checksums that every server knows', async () => {
    const { requests } = await serve([ok(), ok('<DeleteResult/>')]);
    const store = await open();
    await store.put('a', BYTES);
    await store.remove(['a']);
    expect(requests.map(({ url }) => url?.split('?')[0])).toEqual(['/bucket/p/a', '/bucket/']);
    for (const { headers, body } of requests) {
      expect(Object.keys(headers).join()).not.toMatch(/checksum|trailer|expect|transfer-encoding/);
      expect(headers['content-md5']).toBe(createHash('md5').update(body).digest('base64'));
      expect(headers['x-amz-content-sha256']).toBe(createHash('sha256').update(body).digest('hex'));
    }
  });

  it.each([
    ['a header', error(301, 'PermanentRedirect', { 'x-amz-bucket-region': 'eu-west-3' })],
    ['an error', error(400, 'AuthorizationHeaderMalformed', {}, '<Region>eu-west-3</Region>')],
  ])("goes to the bucket's region once %s has named it", async (_, redirect) => {
    const isRight = ({ headers }: Request) => headers.authorization?.includes('/eu-west-3/');
    const { requests } = await serve([
      (response, request) => (isRight(request) ? ok() : redirect)(response, request),
    ]);
    const store = await open();
    await Promise.all(['a', 'b', 'c'].map((name) => store.put(name, BYTES)));
    await store.put('d', BYTES);
    expect(requests.length).toBe(7);
  });

  it('for a listing goes on past pages that are empty or foreign', async () => {
    const { requests } = await serve([
      page([], 't1'),
      page(['f/', 'f/_x'], 't2'),
      page(['f/a'], 't3'),
      page(['f/c', 'f/b'], 't4'),
    ]);
    const store = await open();
    expect(await store.list('f/', '')).toEqual({ names: ['f/a'], hasMore: true });
    expect(requests[2].url).toContain('continuation-token=t2');
    await expect(store.list('f/', 'f/a')).rejects.toMatchObject(failure('STORE_REFUSED', 'out of order'));
  });

  it('removes at most 1,000 names, and what it leaves is removed singly or named', async () => {
    const partial = ok(
      '<DeleteResult><Error><Key>p/7</Key><Code>InternalError</Code></Error></DeleteResult>',
    );
    const { requests } = await serve([
      partial,
      ok(),
      ok('<DeleteResult/>'),
      partial,
      error(403, 'AccessDenied'),
    ]);
    const store = await open();
    await store.remove(Array.from({ length: 1001 }, (_, n) => `${n}`));
    expect(requests.map(({ body }) => `${body}`.split('<Key>').length - 1)).toEqual([1000, 0, 1]);
    expect(requests[1].url).toMatch(/^\/bucket\/p\/7\b/);
    await expect(store.remove(['6', '7'])).rejects.toMatchObject(failure('STORE_REFUSED', 's3://bucket/p/7'));
  });

  it.each([error(501, 'NotImplemented'), error(400, 'InvalidArgument')])(
    'removes singly where the server has no batches',
    async (refusal) => {
      const { requests } = await serve([refusal, error(404, 'NoSuchKey'), ok()]);
      const store = await open();
      await store.remove(['a', 'b']);
      await store.remove(['c']);
      expect(requests.map(({ method }) => method)).toEqual(['POST', 'DELETE', 'DELETE', 'DELETE']);
    },
  );
});

describe('a write-once bucket', () => {
  it.each([
    ['without', null],
    ['with', Buffer.alloc(32, 1)],
  ])('takes the repeat of a put whose reply was lost, %s a key, and no other content', async (_, key) => {
    let stored: Buffer = BYTES;
    const refusal = error(403, 'RetentionPolicyNotMet');
    await serve([
      (response, { body }) => {
        stored = body;
        response.destroy();
      },
      (response, request) => (request.method === 'GET' ? response.end(stored) : refusal(response, request)),
    ]);
    const store = callsOf(new SealedStore('s3://bucket/p', await open(), key));
    await expect(store.put('a', 'one')).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
    await store.put('a', 'one');
    await expect(store.put('a', 'two')).rejects.toMatchObject(
      failure('STORE_REFUSED', 'RetentionPolicyNotMet'),
    );
  });
});

describe('an archived object', () => {
  it('is found by its class, or by its tier if it is old enough to have one', async () => {
    const old = '2020-01-01T00:00:00Z';
    const listed = (isTruncated: boolean, ...objects: string[][]) =>
      ok(
        `<ListBucketResult><IsTruncated>${isTruncated}</IsTruncated>${objects.map(
          ([name, kind, time = old]) =>
            `<Contents><Key>p/${name}</Key><StorageClass>${kind}</StorageClass><LastModified>${time}</LastModified></Contents>`,
        )}</ListBucketResult>`,
      );
    const tiering = 'INTELLIGENT_TIERING';
    const { requests } = await serve([
      listed(true, ['a', 'STANDARD'], ['b', 'GLACIER'], ['c', 'GLACIER_IR']),
      listed(
        false,
        ['d', 'DEEP_ARCHIVE'],
        ['e', tiering],
        ['f', tiering],
        ['g', tiering, new Date().toISOString()],
      ),
      (response, { url }) =>
        response
          .writeHead(200, url === '/bucket/p/f' ? { 'x-amz-archive-status': 'ARCHIVE_ACCESS' } : {})
          .end(),
    ]);
    const store = await open();
    expect(await store.archived('', '')).toEqual({ names: ['b'], next: 'c' });
    expect(await store.archived('', 'c')).toEqual({ names: ['d', 'f'], next: null });
    expect(requests.map(({ method }) => method)).toEqual(['GET', 'GET', 'HEAD', 'HEAD']);
  });

  it('counts as damaged when it is read', async () => {
    await serve([error(403, 'InvalidObjectState')]);
    await expect((await open()).get('a')).rejects.toMatchObject(
      failure('DAMAGED_OBJECT', 's3://bucket/p/a is archived'),
    );
  });
});

describe('a bucket with versions', () => {
  const versioned = ok('<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>');
  const VERSIONS =
    '<NoncurrentVersionExpiration><NoncurrentDays>7</NoncurrentDays></NoncurrentVersionExpiration>';
  const MARKERS = '<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>';
  const rule = (filter: string, actions = VERSIONS + MARKERS, status = 'Enabled') =>
    ok(
      `<LifecycleConfiguration><Rule><Status>${status}</Status><Filter>${filter}</Filter>${actions}</Rule></LifecycleConfiguration>`,
    );
  const keepingOne = VERSIONS.replace(
    '</NoncurrentDays>',
    '$&<NewerNoncurrentVersions>1</NewerNoncurrentVersions>',
  );

  it.each<[string, Answer]>([
    ['no rule', error(404, 'NoSuchLifecycleConfiguration')],
    ['a rule for another prefix', rule('<Prefix>p/log/</Prefix>')],
    ['a rule for a tag', rule('<Tag><Key>a</Key><Value>b</Value></Tag>')],
    ['a disabled rule', rule('', VERSIONS + MARKERS, 'Disabled')],
    ['a rule that keeps the markers', rule('', VERSIONS)],
    ['a rule that keeps one version', rule('', keepingOne + MARKERS)],
  ])('and %s frees nothing', async (_, rules) => {
    await serve([versioned, rules]);
    expect(await (await open()).whyRemovalsFreeNothing()).toContain('add a lifecycle rule');
  });

  it.each(['', '<Prefix>p/</Prefix>'])('frees space with a rule for "%s"', async (filter) => {
    await serve([versioned, rule(filter)]);
    expect(await (await open()).whyRemovalsFreeNothing()).toBeNull();
  });

  it('is known by the reply to a put, if its settings may not be read', async () => {
    const denied = error(403, 'AccessDenied');
    await serve([
      ok(),
      denied,
      (response) => response.writeHead(200, { etag: '"1"', 'x-amz-version-id': 'v1' }).end(),
      denied,
    ]);
    const store = await open();
    await store.put('a', BYTES);
    expect(await store.whyRemovalsFreeNothing()).toBeNull();
    await store.put('b', BYTES);
    expect(await store.whyRemovalsFreeNothing()).toContain('allow s3:GetLifecycleConfiguration');
  });
});

describe('the settings', () => {
  function useWebIdentity(): void {
    for (const name of ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY']) vi.stubEnv(name, undefined);
    vi.stubEnv('AWS_ROLE_ARN', 'arn:aws:iam::123456789012:role/backup');
    vi.stubEnv('AWS_WEB_IDENTITY_TOKEN_FILE', scratchFile('token-of-the-pod'));
  }

  it('may name a web identity, which outlasts a failure of the token service', async () => {
    const credentials = ok(`<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
      <AccessKeyId>lent</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>
      <Expiration>2999-01-01T00:00:00Z</Expiration>
      </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`);
    const { requests } = await serve([(response) => response.writeHead(503).end(), credentials, ok()]);
    useWebIdentity();
    const store = await open();
    await expect(store.put('a', BYTES)).rejects.toMatchObject(
      failure('STORE_UNAVAILABLE', 'cannot get credentials'),
    );
    for (const name of ['a', 'b']) await store.put(name, BYTES);
    expect(`${requests[1].body}`).toContain('WebIdentityToken=token-of-the-pod');
    const signed = { authorization: expect.stringContaining('=lent/'), 'x-amz-security-token': 't' };
    expect(requests.slice(2).map(({ headers }) => headers)).toMatchObject([signed, signed]);
  });

  it('are refused with advice if they give no credentials', async () => {
    await serve([ok('<ErrorResponse/>')]);
    vi.stubEnv('AWS_ACCESS_KEY_ID', undefined);
    await expect((await open()).get('a')).rejects.toMatchObject(
      failure('STORE_REFUSED', 'set AWS_ACCESS_KEY_ID'),
    );
    await serve([
      (response) =>
        response
          .writeHead(403)
          .end('<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>'),
    ]);
    useWebIdentity();
    await expect((await open()).get('a')).rejects.toMatchObject(failure('STORE_REFUSED', 'trust policy'));
  });

  it("may name the authority of the server's certificate", async () => {
    const authority = await makeAuthority();
    onTestFinished(() => authority.remove());
    await serve([ok('bytes')], (await authority.issue()).tls);
    await expect((await open()).get('a')).rejects.toMatchObject(failure('STORE_REFUSED', 'AWS_CA_BUNDLE'));
    vi.stubEnv('AWS_CA_BUNDLE', scratchFile(authority.ca));
    expect(await (await open()).get('a')).toEqual(BYTES);
  });

  it('keep the endpoint that the store was opened with', async () => {
    await serve([ok('bytes')]);
    const store = await open();
    await serve([ok('other')]);
    expect(await store.get('a')).toEqual(BYTES);
  });

  it('choose the region and the style of addresses', async () => {
    const read = async (env: Record<string, string>) => {
      useEnvironment({ ...s3Environment('http://127.0.0.1:1'), ...env });
      const { region, config } = await readS3Settings(1);
      return [region, config.forcePathStyle];
    };
    expect(await read({})).toEqual(['us-east-1', true]);
    expect(await read({ AWS_DEFAULT_REGION: 'auto', AWS_S3_FORCE_PATH_STYLE: 'False' })).toEqual([
      'auto',
      false,
    ]);
    expect(await read({ AWS_CONFIG_FILE: scratchFile('[default]\nregion = fr-par\n') })).toEqual([
      'fr-par',
      true,
    ]);
    for (const env of [
      { AWS_ENDPOINT_URL_S3: '127.0.0.1:1' },
      { AWS_CA_BUNDLE: scratchFile('') },
      { AWS_S3_FORCE_PATH_STYLE: 'y' },
    ])
      await expect(read(env)).rejects.toMatchObject({ code: 'USAGE' });
  });
});
