/** Seals, keys and addresses, and what only the folder does. */
import { createDecipheriv, createHash, hkdfSync, randomBytes } from 'node:crypto';
import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { isObjectAddress } from '../../src/io/node/objects/open_object_store.ts';
import { readKeyFile } from '../../src/io/node/objects/read_key_file.ts';
import { parseS3Address } from '../../src/io/node/objects/s3_address.ts';
import { seal } from '../../src/io/node/objects/seal.ts';
import { scratchFolder } from '../scratch_folder.ts';
import { open, scratchFile } from './object_calls.ts';

const sha256 = (...parts: (string | Uint8Array)[]): Buffer =>
  parts.reduce((hash, part) => hash.update(part), createHash('sha256')).digest();
const KEY = sha256('key');
const HEX = KEY.toString('hex');
const failure = (code: string, text: string) =>
  expect.objectContaining({ code, message: expect.stringContaining(text) });

describe.each(['with', 'without'])('an object %s a key', (mode) => {
  async function written() {
    const [folder, key] = [scratchFolder(), mode === 'with' ? scratchFile(HEX) : ''];
    const objects = await open(folder, key);
    await objects.put('log/1', 'secret');
    return { folder, key, objects, path: join(folder, 'log/1') };
  }

  it('is named as damaged if any byte is altered, missing or added', async () => {
    const { objects, path } = await written();
    const sealed = readFileSync(path);
    const altered = [...sealed.keys()].flatMap((at) => [
      sealed.subarray(0, at),
      sealed.with(at, sealed[at] ^ 1),
    ]);
    for (const bytes of [...altered, Buffer.concat([sealed, Buffer.alloc(1)])]) {
      writeFileSync(path, bytes);
      await expect(objects.get('log/1')).rejects.toEqual(failure('DAMAGED_OBJECT', path));
    }
  });

  it('can be copied to another address, but not to another name', async () => {
    const { folder, key, objects, path } = await written();
    const copy = scratchFolder();
    cpSync(folder, copy, { recursive: true });
    expect(await (await open(copy, key)).text('log/1')).toBe('secret');
    copyFileSync(path, join(folder, 'log/2'));
    await expect(objects.get('log/2')).rejects.toEqual(failure('DAMAGED_OBJECT', 'log/2'));
  });

  it('says which key it needs', async () => {
    const { folder } = await written();
    const reading = async (key: string) => (await open(folder, key)).get('log/1');
    const advice = mode === 'with' ? 'another key' : 'is not encrypted';
    await expect(reading(scratchFile(sha256('other')))).rejects.toEqual(failure('WRONG_KEY', advice));
    if (mode === 'with') await expect(reading('')).rejects.toEqual(failure('WRONG_KEY', 'give the key file'));
  });

  it('has the documented bytes', async () => {
    const sealed = readFileSync((await written()).path);
    const [header, body] = [sealed.subarray(0, 50), sealed.subarray(50, 56)];
    expect(header.toString('latin1', 0, 6)).toBe(mode === 'with' ? 'EVOB\x01\x01' : 'EVOB\x01\x00');
    expect(header.subarray(46)).toEqual(sha256(header.subarray(0, 46)).subarray(0, 4));
    if (mode === 'without') return expect(sealed.subarray(56)).toEqual(sha256(header, 'log/1\0secret'));
    const derived = Buffer.from(hkdfSync('sha256', KEY, header.subarray(6, 38), 'envelopedb object 1', 52));
    expect(header.subarray(38, 46)).toEqual(derived.subarray(44));
    const decipher = createDecipheriv('aes-256-gcm', derived.subarray(0, 32), derived.subarray(32, 44));
    decipher.setAAD(Buffer.concat([header, Buffer.from('log/1\0')])).setAuthTag(sealed.subarray(56));
    expect(`${decipher.update(body)}${decipher.final()}`).toBe('secret');
    expect(sealed.equals(await seal('log/1', Buffer.from('secret'), KEY))).toBe(false);
  });

  it('of a later format is not called damaged', async () => {
    const { objects, path } = await written();
    const sealed = readFileSync(path).fill(2, 4, 5);
    sha256(sealed.subarray(0, 46)).copy(sealed, 46, 0, 4);
    writeFileSync(path, sealed);
    await expect(objects.get('log/1')).rejects.toEqual(failure('STORE_REFUSED', 'newer version'));
  });

  it('is sealed over many turns if it is large', async () => {
    let [turns, isSealed] = [0, false];
    const count = (): void => {
      turns++;
      if (!isSealed) setImmediate(count);
    };
    count();
    await seal('a', Buffer.alloc(8 << 20), mode === 'with' ? KEY : null);
    isSealed = true;
    expect(turns).toBeGreaterThan(16);
  });
});

it('fingerprints depend on the key', async () => {
  const fingerprint = async (key: string) => (await open(scratchFolder(), key)).store.fingerprint('abc');
  expect(await fingerprint('')).toBe('ba7816bf8f01cfea414140de5dae2223');
  expect(await fingerprint(scratchFile(HEX))).toBe('507e3f151a15ad99be1dccd1073df71e');
});

describe('a key file', () => {
  const utf16 = Buffer.from(`\ufeff${HEX}\r\n`, 'utf16le');

  it('is read as people bring it', async () => {
    const texts = [
      `${HEX}\n`,
      `\ufeff ${HEX.toUpperCase()} \r\n\r\n`,
      HEX.replace(/../g, '$& '),
      `${KEY.toString('base64')}\n`,
    ];
    for (const content of [
      ...texts,
      KEY,
      Buffer.concat([KEY, Buffer.from('\n')]),
      utf16,
      Buffer.concat([utf16, Buffer.from('\n')]),
      Buffer.from(utf16).swap16(),
    ])
      expect(KEY.equals(await readKeyFile(scratchFile(content)))).toBe(true);
  });

  it('is refused if it is weaker, with the command that makes one', async () => {
    const phrases = ['hunter2', 'The quick brown fox jumps over a', 'Съешь же ещё этих!'];
    const bytes = [
      KEY.subarray(1),
      Buffer.alloc(32),
      Buffer.from('\ufeffQuick brown fox', 'utf16le'),
      randomBytes(9000),
    ];
    for (const content of ['', HEX.slice(32), HEX.slice(1), 'deadbeef'.repeat(8), ...phrases, ...bytes])
      await expect(readKeyFile(scratchFile(content))).rejects.toEqual(
        failure('USAGE', 'openssl rand -hex 32'),
      );
  });

  it('is named if it cannot be read, unless the name is a key', async () => {
    const folder = scratchFolder();
    for (const path of [folder, join(folder, 'missing')])
      await expect(readKeyFile(path)).rejects.toEqual(failure('USAGE', path));
    await expect(readKeyFile(HEX)).rejects.toThrow(
      /^give the name of a file that holds the key, not the key itself$/,
    );
  });
});

describe('an address', () => {
  it('is S3 or a path, and any other URL gets advice', () => {
    expect(['s3://b', 'S3://b/p', 'backups', '/a/s3://b', 'C://a'].map(isObjectAddress)).toEqual([
      true,
      true,
      false,
      false,
      false,
    ]);
    for (const address of ['gs://b', 'https://host/b', 'azure://b'])
      expect(() => isObjectAddress(address)).toThrow(failure('USAGE', 'AWS_ENDPOINT_URL'));
    for (const address of ['s3:/b', ' s3://b'])
      expect(() => isObjectAddress(address)).toThrow('write s3://bucket/prefix');
    expect(() => isObjectAddress('file:///a')).toThrow('without file://');
  });

  it('in S3 names a bucket and a prefix, and nothing else', () => {
    expect(['s3://b', 's3://b/', 's3://b/p q/r//'].map((text) => parseS3Address(text).prefix)).toEqual([
      '',
      '',
      'p q/r/',
    ]);
    for (const text of [
      '',
      '/p',
      'host:9000/b',
      'b/p?region=x',
      'b//p',
      'b/../p',
      'b/p\n',
      `b/${'p'.repeat(800)}`,
    ])
      expect(() => parseS3Address(`s3://${text}`), text).toThrow(failure('USAGE', `s3://${text}`));
    expect(() => parseS3Address('s3://id:hun/ter@b/p')).toThrow(/^(?!.*hun).*takes no credentials/);
  });
});

describe('a folder', () => {
  it('is created by the first put, for its owner only', async () => {
    const folder = join(scratchFolder(), 'new/history');
    const objects = await open(folder);
    await objects.list('');
    expect(existsSync(folder)).toBe(false);
    await objects.put('log/1');
    const modes = ['', 'log', 'log/1'].map((name) => statSync(join(folder, name)).mode & 0o777);
    if (process.platform !== 'win32') expect(modes).toEqual([0o700, 0o700, 0o600]);
  });

  it('lists no foreign files or drafts, and removes stale drafts and empty folders', async () => {
    const folder = scratchFolder();
    for (const name of ['.incoming', 'lost+found']) mkdirSync(join(folder, name));
    for (const name of ['.DS_Store', 'lost+found/1', '.incoming/stale', '.incoming/fresh'])
      writeFileSync(join(folder, name), '');
    utimesSync(join(folder, '.incoming/stale'), 1, 1);
    const objects = await open(folder);
    await objects.put('a/b/1');
    expect(await objects.listAll('')).toEqual(['a/b/1']);
    expect(readdirSync(join(folder, '.incoming'))).toEqual(['fresh']);
    await objects.remove(['a/b/1']);
    expect(existsSync(join(folder, 'a'))).toBe(false);
  });

  it('takes puts while another opener empties the same subfolder', async () => {
    const folder = scratchFolder();
    const churn = async (name: string): Promise<void> => {
      const objects = await open(folder);
      for (let round = 0; round < 30; round++) {
        await objects.put(name);
        expect(await objects.listAll('')).toContain(name);
        await objects.remove([name]);
      }
    };
    await Promise.all(['a/b/1', 'a/b/2', 'a/c/3'].map(churn));
  });

  it('is refused if it is a file', async () => {
    const objects = await open(scratchFile(''));
    for (const call of [() => objects.put('a'), () => objects.get('a'), () => objects.list('')])
      await expect(call()).rejects.toEqual(failure('STORE_REFUSED', 'a file is in the place of a folder'));
  });
});
