/** The version of Redis whose commands clients may expect. */
export const REDIS_VERSION = '7.4.0';
/** The default answer of HELLO for `server`. */
export const SERVER_NAME = 'envelopedb';
