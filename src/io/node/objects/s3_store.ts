/**
 * Keeps objects under a prefix of an S3 bucket. The SDK signs requests, finds credentials, and retries with backoff.
 *
 * Each object is one PUT, which S3 allows up to 5 GB. Multipart uploads would only shorten the retry of a rare large object, and
 * a crash would leave parts that no listing shows but that cost money.
 */
import { createHash } from 'node:crypto';
import type { _Object as Listed } from '@aws-sdk/client-s3';
import { EnvelopeError, toError } from '../../../base/errors.ts';
import type { ArchivedPage, ObjectPage } from '../../object_store.ts';
import { wallMs } from '../timers.ts';
import { inSlices } from './in_slices.ts';
import { addressOf, isObjectName, type RawStore, within } from './raw_store.ts';
import type { S3Address } from './s3_address.ts';
import { archivedError, credentialsError, type S3Failure, s3Error, statusOf } from './s3_error.ts';
import {
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetBucketLifecycleConfigurationCommand,
  GetBucketVersioningCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
} from './s3_library.ts';
import { freesVersions, LIFECYCLE_ADVICE } from './s3_lifecycle.ts';
import { readS3Settings, type S3Settings } from './s3_settings.ts';
import type { HttpRequest } from './s3_transport.ts';

/** An attempt fails after this long without progress. The SDK makes three, or `AWS_MAX_ATTEMPTS`. */
const STALL_MS = 20_000;
/** Bounds what the transport does not see, such as a profile's `credential_process`. */
const CREDENTIALS_MS_MAX = 90_000;
/** S3's limit for one request. */
const BATCH_KEYS_MAX = 1000;
const SINGLE_DELETES_AT_ONCE = 16;
const HEADS_AT_ONCE = 16;
/** `GLACIER_IR`, and Google's `ARCHIVE`, are read like any other class. */
const ARCHIVE_CLASSES = ['GLACIER', 'DEEP_ARCHIVE'];
/** Intelligent-Tiering archives an object after 90 days without access at the earliest. */
const TIERING_AGE_MS_MIN = 89 * 86_400_000;

export class S3Store implements RawStore {
  readonly #address: S3Address;
  readonly #settings: S3Settings;
  #region: string;
  #client: S3Client;
  /** False once the server has refused a batch as unknown. */
  #hasBatchDelete = true;
  /** The last put was answered with the id of a version. */
  #gotVersion = false;

  static async open(address: S3Address, { stallMs = STALL_MS } = {}): Promise<S3Store> {
    try {
      return new S3Store(address, await readS3Settings(stallMs));
    } catch (error) {
      if (error instanceof EnvelopeError) throw error;
      throw new EnvelopeError(
        'USAGE',
        `check the AWS settings for ${address.text}: ${toError(error).message}`,
      );
    }
  }

  private constructor(address: S3Address, settings: S3Settings) {
    this.#address = address;
    this.#settings = settings;
    this.#region = settings.region;
    this.#client = new S3Client({ ...settings.config, region: settings.region });
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    // The signer would hash the whole body in one turn. Buckets with Object Lock demand the MD5.
    const [sha256, md5] = [createHash('sha256'), createHash('md5')];
    await inSlices(bytes, (slice) => {
      sha256.update(slice);
      md5.update(slice);
    });
    const command = new PutObjectCommand({
      ...this.#locate(name),
      Body: bytes,
      ContentMD5: md5.digest('base64'),
    });
    const digest = sha256.digest('hex');
    command.middlewareStack.add(
      editing((request) => {
        request.headers['x-amz-content-sha256'] = digest;
      }),
      { step: 'build' },
    );
    await this.#call('write', name, async (client) => {
      const { ETag, VersionId = 'null' } = await client.send(command);
      if (ETag === undefined) throw notS3();
      this.#gotVersion = VersionId !== 'null';
    });
  }

  get(name: string): Promise<Uint8Array | null> {
    return this.#call('read', name, async (client) => {
      try {
        const { Body } = await client.send(new GetObjectCommand(this.#locate(name)));
        // The transport has read the body into one chunk.
        for await (const bytes of Body as AsyncIterable<Uint8Array>) return bytes;
        return new Uint8Array(0);
      } catch (error) {
        if (toError(error).name === 'NoSuchKey') return null;
        if (toError(error).name === 'InvalidObjectState')
          throw archivedError(addressOf(this.#address.text, name));
        throw error;
      }
    });
  }

  async list(folder: string, after: string): Promise<ObjectPage> {
    const { names, hasMore } = await this.#page(folder, after);
    return { names, hasMore };
  }

  /** A copy that was restored from an archive counts too, since it expires. */
  async archived(folder: string, after: string): Promise<ArchivedPage> {
    const page = await this.#page(folder, after);
    const listed = new Map(page.objects.map((object) => [object.Key, object]));
    const archived: string[] = [];
    for (let next = 0; next < page.names.length; next += HEADS_AT_ONCE) {
      const names = page.names.slice(next, next + HEADS_AT_ONCE);
      const answers = await Promise.all(
        names.map((name) => this.#isArchived(name, listed.get(this.#address.prefix + name) ?? {})),
      );
      archived.push(...names.filter((_name, at) => answers[at]));
    }
    return { names: archived, next: page.hasMore ? page.names[page.names.length - 1] : null };
  }

  /** The credentials need not allow these requests, and a server need not know them. */
  whyRemovalsFreeNothing(): Promise<string | null> {
    const { bucket: Bucket, prefix, text } = this.#address;
    return this.#call('read the settings of', '', async (client) => {
      const isVersioned = await client.send(new GetBucketVersioningCommand({ Bucket })).then(
        ({ Status }) => Status === 'Enabled',
        () => this.#gotVersion,
      );
      if (!isVersioned) return null;
      const kept = `${text} is in a bucket with versions, so deleted objects keep their space`;
      try {
        const { Rules = [] } = await client.send(new GetBucketLifecycleConfigurationCommand({ Bucket }));
        if (freesVersions(Rules, prefix)) return null;
      } catch (thrown) {
        const { name } = toError(thrown);
        if (name !== 'NoSuchLifecycleConfiguration')
          return `${kept} unless it has ${LIFECYCLE_ADVICE}. The rules cannot be read (${name}): allow s3:GetLifecycleConfiguration`;
      }
      return `${kept}: add ${LIFECYCLE_ADVICE} (docs/backups.md#s3)`;
    });
  }

  /** A listing shows the class, but only the object's own headers show the tier within Intelligent-Tiering. */
  async #isArchived(name: string, { StorageClass, LastModified }: Listed): Promise<boolean> {
    if (StorageClass !== 'INTELLIGENT_TIERING') return ARCHIVE_CLASSES.includes(StorageClass ?? '');
    if (Number(LastModified) > wallMs() - TIERING_AGE_MS_MIN) return false;
    return await this.#call('read', name, async (client) => {
      try {
        return (await client.send(new HeadObjectCommand(this.#locate(name)))).ArchiveStatus !== undefined;
      } catch (error) {
        if (statusOf(toError(error)) === 404) return false;
        throw error;
      }
    });
  }

  #page(folder: string, after: string): Promise<ObjectPage & { readonly objects: readonly Listed[] }> {
    const { bucket, prefix } = this.#address;
    return this.#call('list', folder, async (client) => {
      const request = { Bucket: bucket, Prefix: prefix + folder };
      const start = after > folder ? { StartAfter: prefix + after } : {};
      // S3 may send an empty page before the end, and a page may hold only foreign names.
      for (let token: string | undefined; ;) {
        const position = token === undefined ? start : { ContinuationToken: token };
        const page = await client.send(new ListObjectsV2Command({ ...request, ...position }));
        if (page.IsTruncated === undefined) throw notS3();
        const objects = page.Contents ?? [];
        const names = objects
          .map(({ Key = '' }) => Key.slice(prefix.length))
          .filter((name) => isObjectName(name) && name.startsWith(folder) && name > after);
        if (!page.IsTruncated) return { names: names.sort(), hasMore: false, objects };
        if (names.some((name, at) => at > 0 && name < names[at - 1])) throw unordered();
        if (names.length > 0) return { names, hasMore: true, objects };
        if (!page.NextContinuationToken || page.NextContinuationToken === token) throw notS3();
        token = page.NextContinuationToken;
      }
    });
  }

  async remove(names: readonly string[]): Promise<void> {
    for (let start = 0; start < names.length; start += BATCH_KEYS_MAX) {
      const left = await this.#removeBatch(names.slice(start, start + BATCH_KEYS_MAX));
      // A single delete has the SDK's retries, and its error names the object.
      for (let next = 0; next < left.length; next += SINGLE_DELETES_AT_ONCE) {
        await Promise.all(
          left.slice(next, next + SINGLE_DELETES_AT_ONCE).map((name) => this.#removeOne(name)),
        );
      }
    }
  }

  close(): void {
    this.#client.destroy();
  }

  /** @returns the names that remain. S3 answers 200 even if it could not delete some. */
  #removeBatch(names: readonly string[]): Promise<readonly string[]> {
    if (!this.#hasBatchDelete) return Promise.resolve(names);
    const { bucket, prefix } = this.#address;
    const Objects = names.map((name) => ({ Key: prefix + name }));
    const command = new DeleteObjectsCommand({ Bucket: bucket, Delete: { Objects, Quiet: true } });
    command.middlewareStack.add(editing(useMd5), { step: 'build', priority: 'low' });
    return this.#call('remove objects from', '', async (client) => {
      try {
        const { Errors = [] } = await client.send(command);
        const failed = new Set(Errors.filter(({ Code }) => Code !== 'NoSuchKey').map(({ Key }) => Key));
        const left = names.filter((name) => failed.has(prefix + name));
        return left.length === failed.size ? left : names;
      } catch (thrown) {
        if (!isUnknownRequest(toError(thrown))) throw thrown;
        this.#hasBatchDelete = false;
        return names;
      }
    });
  }

  #removeOne(name: string): Promise<void> {
    return this.#call('remove', name, async (client) => {
      await client.send(new DeleteObjectCommand(this.#locate(name))).catch((error: unknown) => {
        if (toError(error).name !== 'NoSuchKey') throw error;
      });
    });
  }

  #locate(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.#address.bucket, Key: this.#address.prefix + name };
  }

  /** Follows the server to the bucket's region, and stays there. The SDK's own option is redirected anew on each call. */
  async #call<Value>(verb: string, name: string, work: (client: S3Client) => Promise<Value>): Promise<Value> {
    const address = addressOf(this.#address.text, name);
    for (let isRedirected = false; ; isRedirected = true) {
      const [client, region] = [this.#client, this.#region];
      await within(CREDENTIALS_MS_MAX, client.config.credentials()).catch((error: unknown) => {
        throw credentialsError(address, error);
      });
      try {
        return await work(client);
      } catch (thrown) {
        if (thrown instanceof EnvelopeError && thrown.code === 'DAMAGED_OBJECT') throw thrown;
        const named = regionNamedBy(toError(thrown));
        if (isRedirected || named === undefined || named === region) {
          throw s3Error(`${verb} ${address} at ${this.#settings.server}`, thrown);
        }
        if (named !== this.#region) this.#client = new S3Client({ ...this.#settings.config, region: named });
        this.#region = named;
      }
    }
  }
}

function regionNamedBy(failure: S3Failure): string | undefined {
  if (![301, 307, 400].includes(statusOf(failure) ?? 0)) return undefined;
  return failure.$response?.headers?.['x-amz-bucket-region'] || failure.Region || undefined;
}

/** Google's storage has no batches of deletes, and says so with either code. */
function isUnknownRequest(failure: S3Failure): boolean {
  return (
    ['NotImplemented', 'InvalidArgument'].includes(failure.name) ||
    [405, 501].includes(statusOf(failure) ?? 0)
  );
}

/** Makes a middleware that changes a request before it is signed. */
function editing(edit: (request: HttpRequest) => void) {
  return <Args extends { request: unknown }, Result>(next: (args: Args) => Result) =>
    (args: Args): Result => {
      edit(args.request as HttpRequest);
      return next(args);
    };
}

/** A batch of deletes must have a checksum. The SDK chooses a CRC, which older servers do not know. */
function useMd5({ headers, body }: HttpRequest): void {
  for (const name of Object.keys(headers)) if (/^x-amz-(sdk-)?checksum-/i.test(name)) delete headers[name];
  headers['content-md5'] = createHash('md5')
    .update(body as string)
    .digest('base64');
}

/** A web server that answers 200 to everything must not pass for an empty bucket, or for one that has stored an object. */
function notS3(): S3Failure {
  return Object.assign(new Error('the reply is not from an S3 server'), {
    $metadata: { httpStatusCode: 200 },
  });
}

/** The next page would skip names. SeaweedFS lists the folder `a/` before `a-1`, and Amazon's directory buckets keep no order. */
function unordered(): S3Failure {
  return Object.assign(new Error('the server lists names out of order'), { name: 'Unordered' });
}
