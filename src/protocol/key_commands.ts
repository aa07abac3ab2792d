export { bucketOfDatabase, DATABASES, databaseOfBucket, parseDatabase } from './databases.ts'; // FORWARD
