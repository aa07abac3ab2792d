/**
 * The parts of the AWS SDK that the S3 store uses. The build bundles them, so that a
 * release installs none of the SDK's packages and runs the versions that were tested.
 */
export {
  DeleteObjectCommand,
  DeleteObjectsCommand,
  GetBucketLifecycleConfigurationCommand,
  GetBucketVersioningCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
} from '@aws-sdk/client-s3';
export { loadConfig } from '@smithy/core/config';
