/** The errors, read retries and argument checks of `src/base`. */

import { it } from 'vitest';
import {
  checkDirectory,
  checkFields,
  checkObject,
  checkSignalAndProgress,
  describeValue,
} from '../../src/base/arguments.ts';
import {
  AssertionError,
  CorruptionError,
  DiskError,
  EnvelopeError,
  LimitError,
  toError,
} from '../../src/base/errors.ts';
import { isReadError, readWithRetries } from '../../src/base/read_error.ts';
import { isShortage } from '../../src/base/shortage.ts';

/** A read that keeps failing is abandoned within this many tries. */
const TRIES_MAX = 16;

it('gives each error its code, message and fields', tryErrors);
it('retries a read a few times after EIO, and after no other error', tryReads);
it('refuses invalid arguments and describes them', tryArguments);

function tryErrors(): void {
  const details = { at: 7n };
  const errors: readonly (readonly [EnvelopeError, string, string, object])[] = [
    [new EnvelopeError('CLOSED', 'it is closed'), 'CLOSED', 'it is closed', {}],
    [new LimitError('keyBytes', 'too long'), 'LIMIT', 'too long', { limit: 'keyBytes' }],
    [
      new CorruptionError('/a', 7, 'no sum'),
      'CORRUPTION',
      '/a at offset 7: no sum',
      { path: '/a', offset: 7 },
    ],
    [
      new DiskError('read', '/a', 'EIO', 'i/o error'),
      'DISK',
      'read /a: EIO: i/o error',
      { operation: 'read', path: '/a', errno: 'EIO' },
    ],
    [new AssertionError('all is well', details), 'ASSERTION', 'all is well {"at":"7"}', { details }],
    [new AssertionError('all is well'), 'ASSERTION', 'does not hold: all is well', {}],
  ];
  for (const [error, code, message, fields] of errors) {
    expectSame('the code of an error', error.code, code);
    expectSame(`what ${error.message} ends with`, error.message.slice(-message.length), message);
    for (const [name, value] of Object.entries(fields))
      expectSame(`${name} of ${error.message}`, (error as unknown as Record<string, unknown>)[name], value);
    expectSame('an error as an error', toError(error), error);
  }
  expectSame('a text as an error', toError('thrown').message, 'thrown');
  for (const errno of ['ENOSPC', 'EDQUOT', 'EMFILE', 'ENFILE', 'EIO']) {
    const error = new DiskError('write', '/a', errno, '');
    expectSame(`${errno} is a shortage`, isShortage(error), errno !== 'EIO');
    expectSame(`${errno} is a failed read`, isReadError(error), errno === 'EIO');
  }
  expectSame('any error is a shortage', isShortage(new Error('ENOSPC')), false);
  expectSame('any error is a failed read', isReadError(new Error('EIO')), false);
}

function tryReads(): void {
  const readFailing = (
    times: number,
    errno: string,
  ): { readonly outcome: string; readonly tries: number } => {
    let tries = 0;
    const read = (): string => {
      if (++tries <= times) throw new DiskError('read', '/a', errno, '');
      return 'read';
    };
    try {
      return { outcome: readWithRetries(read), tries };
    } catch (error) {
      return { outcome: error instanceof DiskError ? error.errno : String(error), tries };
    }
  };
  for (const times of [0, 1, 2]) {
    const { outcome, tries } = readFailing(times, 'EIO');
    expectSame(`a read that fails ${times} times`, `${outcome} at try ${tries}`, `read at try ${times + 1}`);
  }
  expectSame('a read that always fails', readFailing(TRIES_MAX, 'EIO').outcome, 'EIO');
  const { outcome, tries } = readFailing(1, 'ENOENT');
  expectSame('a read of what is not there', `${outcome} at try ${tries}`, 'ENOENT at try 1');
}

function tryArguments(): void {
  const signal = new AbortController().signal;
  const { aborted, throwIfAborted, addEventListener, removeEventListener } = signal;
  const parts = { aborted, throwIfAborted, addEventListener, removeEventListener };
  const without = (name: keyof typeof parts): object => ({ ...parts, [name]: undefined });
  for (const good of [{}, { signal }, { signal: parts, onProgress: () => {} }]) checkSignalAndProgress(good);
  for (const wrong of [null, 5, {}, ...Object.keys(parts).map((name) => without(name as keyof typeof parts))])
    expectInvalid(
      () => checkSignalAndProgress({ signal: wrong }),
      `signal is an AbortSignal, not ${describeValue(wrong)}`,
    );
  expectInvalid(() => checkSignalAndProgress({ onProgress: 5 }), 'onProgress is a function, not 5');
  checkDirectory('/a');
  for (const wrong of ['', 'a\0b', 5])
    expectInvalid(
      () => checkDirectory(wrong as string),
      `a string that is not empty, not ${describeValue(wrong)}`,
    );
  checkObject('it is', {});
  for (const wrong of [null, 5])
    expectInvalid(() => checkObject('it is', wrong), `it is an object, not ${wrong}`);
  checkFields('it', { a: 1 }, new Set(['a', 'b']));
  expectInvalid(
    () => checkFields('it', { a: 1, c: 1 }, new Set(['a', 'b'])),
    "it has no 'c': there are a, b",
  );
  const [short, long] = ['x'.repeat(40), 'x'.repeat(41)];
  const values = [short, long, null, {}, () => {}, undefined, 5];
  const expected = [`'${short}'`, `'${short}...'`, 'null', 'an object', 'a function', 'undefined', '5'];
  for (const [at, value] of values.entries())
    expectSame('what is describeValue of a value', describeValue(value), expected[at]);
}

function expectSame(what: string, found: unknown, expected: unknown): void {
  if (found !== expected) throw new Error(`${what}: ${String(found)}, and not ${String(expected)}`);
}

function expectInvalid(check: () => void, message: string): void {
  try {
    check();
  } catch (error) {
    if (error instanceof EnvelopeError && error.code === 'INVALID' && error.message.endsWith(message)) return;
    throw error;
  }
  throw new Error(`taken, and not refused: ${message}`);
}
