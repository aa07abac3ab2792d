/** Opens the store at an address, which is `s3://bucket/prefix` or a folder. */
import { EnvelopeError } from '../../../base/errors.ts';
import { FolderStore } from './folder_store.ts';
import type { RawStore } from './raw_store.ts';
import { readKeyFile } from './read_key_file.ts';
import { parseS3Address } from './s3_address.ts';
import { SealedStore } from './sealed_store.ts';

export interface ObjectStoreOptions {
  /** Empty: objects get a checksum, and are not encrypted. */
  readonly encryptionKeyFile: string;
}

const USE_S3 = 'write s3://bucket/prefix';
const ADVICE: Readonly<Record<string, string>> = {
  file: "write the folder's path without file://",
  gs: `${USE_S3}, and set AWS_ENDPOINT_URL=https://storage.googleapis.com and an HMAC key as the credentials`,
  http: `${USE_S3}, and put the server's URL into AWS_ENDPOINT_URL`,
  https: `${USE_S3}, and put the server's URL into AWS_ENDPOINT_URL`,
};

/**
 * True for `s3://`, and false for a path.
 * @throws EnvelopeError `USAGE` for any other URL, which would otherwise become a local folder with an odd name.
 */
export function isObjectAddress(address: string): boolean {
  if (/^s3:\/\//i.test(address)) return true;
  if (/^\s*s3:/i.test(address))
    throw new EnvelopeError('USAGE', `'${address}' is not an S3 address: ${USE_S3}`);
  // One letter is a drive on Windows.
  const scheme = /^\s*([a-z][a-z\d+.-]+):\/\//i.exec(address)?.[1].toLowerCase();
  if (scheme === undefined) return false;
  const advice = Object.hasOwn(ADVICE, scheme)
    ? ADVICE[scheme]
    : `give a folder, or ${USE_S3} and set AWS_ENDPOINT_URL for a server that speaks S3`;
  throw new EnvelopeError('USAGE', `${scheme}:// addresses are not supported: ${advice}`);
}

/**
 * Creates and dials nothing, so a missing bucket or wrong credentials show at the first call.
 * @throws EnvelopeError `USAGE`
 */
export async function openObjectStore(address: string, options: ObjectStoreOptions): Promise<SealedStore> {
  const key = options.encryptionKeyFile === '' ? null : await readKeyFile(options.encryptionKeyFile);
  return new SealedStore(address, await openRawStore(address), key);
}

async function openRawStore(address: string): Promise<RawStore> {
  if (address.trim() === '')
    throw new EnvelopeError('USAGE', `the address is empty: give a folder, or ${USE_S3}`);
  if (!isObjectAddress(address)) return new FolderStore(address);
  const parsed = parseS3Address(address);
  // The SDK is large, so nothing else loads it.
  const { S3Store } = await import('./s3_store.ts');
  return S3Store.open(parsed);
}
