/** The errors of the driver: those that a node sends, and its own. */
import { EnvelopeError } from '../../base/errors.ts';
import type { DecodeFailure } from '../../codec/collection_values.ts';
import { ErrorCode, type Error as WireError } from '../../wire/envelopedb_pb.ts';

export type DriverErrorCode =
  Exclude<keyof typeof ErrorCode, 'UNSPECIFIED'> | 'CONNECTION' | 'CLOSED' | 'ENCODING' | 'LOCK_LOST';

export class DriverError extends EnvelopeError {
  declare readonly code: DriverErrorCode;
  /** The write may have taken effect, or may still do so. If false, the call has changed nothing. */
  readonly mayHaveApplied: boolean;
  /** A write's result that could not be returned, with bytes in place of a value, or a bigint in place of a number. */
  declare readonly undecoded?: unknown;

  constructor(code: DriverErrorCode, message: string, { mayHaveApplied = false } = {}) {
    super(code, message);
    this.mayHaveApplied = mayHaveApplied;
  }
}

/** Why an attempt or a connection failed. Most failures are retried, so they do not pay for a stack trace. */
export interface Failure {
  readonly code: DriverErrorCode;
  readonly message: string;
}

export const CLOSED: Failure = { code: 'CLOSED', message: 'the client is closed' };

const CODES = new Map<number, DriverErrorCode>(
  Object.entries(ErrorCode)
    .filter(([name]) => name !== 'UNSPECIFIED')
    .map(([name, code]) => [code, name as DriverErrorCode]),
);

/** A code of a later version becomes `INTERNAL`. */
export function failureOf({ code, message }: WireError): Failure {
  return { code: CODES.get(code) ?? 'INTERNAL', message };
}

export function errorOf({ code, message }: Failure): DriverError {
  return new DriverError(code, message);
}

/** The error of a write whose result does not decode. */
export function errorAfterWrite({ code, message, ...details }: DecodeFailure): DriverError {
  return Object.assign(new DriverError(code, message, { mayHaveApplied: true }), details);
}

export function hasCode(error: unknown, code: DriverErrorCode): error is DriverError {
  return error instanceof DriverError && error.code === code;
}
