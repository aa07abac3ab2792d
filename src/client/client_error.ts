import { EnvelopeError } from '../base/errors.ts';

/**
 * `code` is `REPLY` for an error reply, `CONNECTION` if the connection failed or timed out, and `CLOSED` if the command was
 * not sent.
 */
export class ClientError extends EnvelopeError {}
