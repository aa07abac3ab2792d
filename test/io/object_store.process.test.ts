/** What `ObjectStore` promises, on a folder and on two S3 servers. */
import { randomBytes, randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { readS3Settings } from '../../src/io/node/objects/s3_settings.ts';
import {
  HAS_MINIO,
  HAS_SEAWEED,
  type S3Server,
  startMinio,
  startSeaweed,
  useEnvironment,
} from '../backup/s3_servers.ts';
import { IS_LONG } from '../long.ts';
import { open, scratchFile } from './object_calls.ts';

async function startFolder(): Promise<S3Server> {
  const address = mkdtempSync(join(tmpdir(), 'envelopedb-objects-'));
  return { address, env: {}, stop: async () => rmSync(address, { recursive: true }) };
}

const PLACES = [
  { name: 'a folder', isPresent: true, start: startFolder },
  { name: 'MinIO', isPresent: HAS_MINIO, start: startMinio },
  // It takes no writes in its first 15 s.
  ...(IS_LONG ? [{ name: 'SeaweedFS', isPresent: HAS_SEAWEED, start: startSeaweed }] : []),
];

for (const { name, isPresent, start } of PLACES)
  describe.skipIf(!isPresent)(`a store in ${name}`, () => {
    let server: S3Server;
    let address = '';

    beforeAll(async () => {
      server = await start();
    });
    afterAll(() => server.stop());
    beforeEach(() => {
      address = `${server.address}/${randomUUID()}`;
      useEnvironment(server.env);
    });
    afterEach(() => void vi.unstubAllEnvs());

    it('is empty at first', async () => {
      const objects = await open(address);
      expect(await objects.get('a/b')).toBeNull();
      expect(await objects.list('')).toEqual({ names: [], hasMore: false });
      expect(await objects.list('a/', 'a/b')).toEqual({ names: [], hasMore: false });
      await objects.remove([]);
      await objects.remove(['a/b']);
    });

    it('gives another opener what was put, of any size', async () => {
      const key = scratchFile(randomBytes(32));
      const [writer, reader] = [await open(address, key), await open(`${address}/`, key)];
      for (const size of [0, 1, 70_000, 9 << 20]) {
        const bytes = randomBytes(size);
        await writer.put(`sizes/${size}`, bytes);
        expect(bytes.equals((await reader.get(`sizes/${size}`)) as Uint8Array)).toBe(true);
      }
    });

    it('keeps one whole object of several that are put under one name at once', async () => {
      const objects = await open(address);
      const contents = ['a', 'b', 'c', 'd'].map((letter) => letter.repeat(100_000));
      await Promise.all(contents.map((content) => objects.put('x/y', content)));
      expect(contents.includes((await objects.text('x/y')) as string)).toBe(true);
    });

    it('lists a folder and all below it in order, after any text', async () => {
      const objects = await open(address);
      // SeaweedFS misplaces a name that continues a folder's name with a character that sorts before the slash.
      const beforeSlash = start === startSeaweed ? [] : ['a-1', 'a.1', 'a/2-x'];
      const names = ['A', 'a/1', 'a/2/x', 'a/2/y', 'a/3', 'a0', 'ab/1', 'b', ...beforeSlash].sort();
      await Promise.all(names.map((name) => objects.put(name)));
      await (await open(`${address}-beside`)).put('a/1');
      for (const folder of ['', 'a/', 'a/2/', 'c/'])
        for (const after of ['', 'a/', 'a/2/', 'a/25', 'z', ...names]) {
          const expected = names.filter((name) => name.startsWith(folder) && name > after);
          expect.soft(await objects.listAll(folder, after), `'${folder}' after '${after}'`).toEqual(expected);
        }
    });

    it('lists and removes more than 1,000 names', async () => {
      const objects = await open(address);
      const names = Array.from(
        { length: 1010 },
        (_, n) => `log/${n % 2}/${String(n).padStart(4, '0')}`,
      ).sort();
      const waiting = [...names];
      const putAll = async (): Promise<void> => {
        for (let name = waiting.pop(); name !== undefined; name = waiting.pop()) await objects.put(name);
      };
      await Promise.all(Array.from({ length: 16 }, putAll));
      expect(await objects.listAll('log/')).toEqual(names);
      await objects.remove(['log/missing', ...names.slice(1)]);
      expect(await objects.listAll('')).toEqual([names[0]]);
      expect(await objects.get(names[1009])).toBeNull();
    });

    it.each(['with blanks/ and+plus', 'größe/日本語/🙂', "a%20b&c=<d>#'e'?"])(
      'works under the prefix %s',
      async (prefix) => {
        const objects = await open(`${address}/${prefix}`);
        for (const name of ['f/1', 'f/2']) await objects.put(name);
        expect(await objects.listAll('f/', 'f/1')).toEqual(['f/2']);
        expect(await objects.text('f/1')).toBe('f/1');
        await objects.remove(['f/1']);
        expect(await objects.listAll('')).toEqual(['f/2']);
      },
    );

    it('ends the calls in flight once when it closes, in a later turn', async () => {
      const { store, get } = await open(address);
      const done = vi.fn();
      store.put('a', randomBytes(1 << 20), done);
      store.list('', '', done);
      store.close();
      expect(done).not.toHaveBeenCalled();
      await expect(get('a')).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' });
      expect(done.mock.calls.map(([{ error }]) => error.code)).toEqual([
        'STORE_UNAVAILABLE',
        'STORE_UNAVAILABLE',
      ]);
    });

    if (start === startFolder) return;

    const refusal = (advice: string) => ({ code: 'STORE_REFUSED', message: expect.stringContaining(advice) });

    it('does not take a missing bucket for an empty one', async () => {
      const objects = await open('S3://missing/prefix');
      await expect(objects.list('')).rejects.toMatchObject(refusal('create the bucket'));
      await expect(objects.get('a')).rejects.toMatchObject(refusal('S3://missing/prefix/a'));
      await expect(objects.remove(['a'])).rejects.toMatchObject(refusal('create the bucket'));
    });

    it.each(['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY'])(
      'is refused with a wrong %s',
      async (variable) => {
        vi.stubEnv(variable, 'wrong');
        const objects = await open(address);
        await expect(objects.get('a')).rejects.toMatchObject(refusal(variable));
        await expect(objects.put('a', randomBytes(4 << 20))).rejects.toMatchObject(refusal(variable));
      },
    );

    it('takes the credentials and the endpoint from a profile', async () => {
      const { AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_ENDPOINT_URL } = server.env;
      useEnvironment({
        AWS_EC2_METADATA_DISABLED: 'true',
        AWS_PROFILE: 'backup',
        AWS_CONFIG_FILE: scratchFile(`[profile backup]\nendpoint_url = ${AWS_ENDPOINT_URL}\n`),
        AWS_SHARED_CREDENTIALS_FILE: scratchFile(
          `[backup]\naws_access_key_id = ${AWS_ACCESS_KEY_ID}\naws_secret_access_key = ${AWS_SECRET_ACCESS_KEY}\n`,
        ),
      });
      // Checked before any request, so that a fault here cannot send one to Amazon.
      expect((await readS3Settings(1000)).server).toBe(AWS_ENDPOINT_URL);
      const objects = await open(address);
      await objects.put('a');
      expect(await objects.text('a')).toBe('a');
    });
  });
