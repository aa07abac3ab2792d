/** Edits and deletes a key. Both compare its revision, so neither overwrites a write made while the user was deciding. */
import { EnvelopeError } from '../../../base/errors.ts';
import { strictUtf8, utf8 } from '../../../codec/bytes.ts';
import { hexOf, quote } from '../../../display/escape.ts';
import { formatBytes } from '../../../display/figures.ts';
import { isJson, prettyJson } from '../../../display/json.ts';
import type { Ask } from '../../../display/replies.ts';
import { itemsOf, numberOf } from '../../../display/replies.ts';
import { fitCells } from './layout.ts';
import type { Ui } from './screen.ts';
import { SHOWN_BYTES_MAX, type Value } from './value_pane.ts';

export interface Target {
  readonly ask: Ask;
  readonly bucket: string;
  readonly key: Uint8Array;
  /** The value was read in full, so it has a revision. */
  readonly value: Value;
}

const CHANGED = 'the key has changed since it was read';

function nameOf({ key, bucket }: Target): string {
  return `${fitCells(quote(key), 100).trimEnd()} in bucket ${fitCells(bucket, 40).trimEnd()}`;
}

export async function editKey(target: Target, ui: Ui): Promise<void> {
  const { ask, key, value } = target;
  requireString(target);
  if (value.sizeBytes > SHOWN_BYTES_MAX) {
    throw new EnvelopeError(
      'LIMIT',
      `Values over ${formatBytes(SHOWN_BYTES_MAX)} cannot be edited here; use envelopedb cli`,
    );
  }
  const text = strictUtf8(value.head);
  const edited =
    text === null
      ? await inputHex(value.head, ui)
      : await ui.input('New value (Ctrl-N inserts a line feed)', text);
  if (edited === null) return;
  const bytes = typeof edited === 'string' ? utf8(edited) : edited;
  const breaksJson = typeof edited === 'string' && prettyJson(value.head) !== null && !isJson(edited);
  const warning = breaksJson ? 'This is no longer valid JSON. ' : '';
  await ui.confirm(`${warning}Write ${formatBytes(bytes.length)} to ${nameOf(target)}?`, async () => {
    const reply = await ask('SET', key, bytes, 'IFREV', String(value.revision), 'KEEPTTL', 'REV');
    if (reply.type !== 'integer') throw new EnvelopeError('CONFLICT', `Not written: ${CHANGED}`);
    return `Written at revision ${reply.value}`;
  });
}

export async function deleteKey(target: Target, ui: Ui, onDeleted: () => void): Promise<void> {
  const { ask, key, value } = target;
  requireString(target);
  await ui.confirm(`Delete ${nameOf(target)}?`, async () => {
    const [branch] = itemsOf(
      await ask('TXN', 'IF', 'REV', key, '=', String(value.revision), 'THEN', '2', 'DEL', key),
    );
    if (numberOf(branch) !== 1) throw new EnvelopeError('CONFLICT', `Not deleted: ${CHANGED}`);
    onDeleted();
    return 'Deleted';
  });
}

/** A collection has no revision to compare, so a change could overwrite a concurrent write. */
function requireString({ value }: Target): void {
  if (value.kind !== undefined)
    throw new EnvelopeError(
      'INVALID',
      `A ${value.kind.name} cannot be edited or deleted here; use envelopedb cli`,
    );
}

async function inputHex(bytes: Uint8Array, ui: Ui): Promise<Uint8Array | null> {
  let text = await ui.input('New value in hex', Array.from(bytes, hexOf).join(' '));
  while (text !== null) {
    const digits = text.replace(/\s/g, '');
    if (digits.length % 2 === 0 && !/[^\da-f]/i.test(digits)) return Buffer.from(digits, 'hex');
    text = await ui.input('Each byte needs two hex digits', text);
  }
  return null;
}
