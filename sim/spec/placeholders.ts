/** Fills in the placeholders of `draws.ts` that depend on the stored data or on the time. */
import { utf8 } from '../../src/codec/bytes.ts';
import type { ReferenceModel } from './model.ts';

/** Splits `<name:argument>` or `<name+argument>`. The name is empty if the word is not a placeholder. */
export function placeholderIn(word: string): [name: string, argument: string] {
  const [, name = '', argument = ''] = /^<(\w+):?([^>]*)>$/.exec(word) ?? [];
  return [name, argument];
}

export function resolveFromModel(word: string, model: ReferenceModel, bucket: string, nowMs: number): string {
  const [name, argument] = placeholderIn(word);
  switch (name) {
    case 'revision':
      return String(model.find({ bucket, key: utf8(argument) })?.revision ?? 0);
    case 'value':
      // The value must be a single word, so that the text protocol can carry it.
      return /^\S+$/.exec(model.find({ bucket, key: utf8(argument) })?.text ?? '')?.[0] ?? 'none';
    case 'ms':
      return String(Math.floor(nowMs) + Number(argument));
    case 'seconds':
      return String(Math.floor(nowMs / 1000) + Number(argument));
    default:
      return word;
  }
}
