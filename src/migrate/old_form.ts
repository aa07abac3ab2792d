/**
 * An **old form** is a request as an earlier release logged it, with the meaning that it had there. It is decoded to today's type,
 * so routing, rights, events and waiters treat it like any other. Only its encoding and its execution are its own.
 */

import { assert } from '../base/assert.ts';
import {
  findOperation,
  findTag,
  installTag,
  type OldTraits,
  type Operation,
  type OperationSpec,
} from '../kv/operations/operation.ts';
import { fieldList } from '../kv/requests/field_codecs.ts';
import type { Request, RequestOf } from '../kv/requests/request.ts';

/** An old form inherits each trait that it omits from the current operation. */
type Differences<R> = Partial<Pick<OperationSpec<R>, OldTraits & keyof OperationSpec<R>>>;

export type OldForm<R> = Differences<R> &
  (
    | /** It has a tag of its own, and perhaps other fields. */ {
        readonly tag: string;
        readonly fields?: object;
      }
    | /** It shares today's tag, and its fields tell it apart. */ { readonly when: (request: R) => boolean }
  );

export function installOldForm<Type extends Request['type']>(
  type: Type,
  form: NoInfer<OldForm<RequestOf<Type>>>,
): void {
  const current = findOperation(type);
  assert(current !== undefined, "an old form has today's type", { type });
  if ('tag' in form) {
    const fields = form.fields === undefined ? current.fields : fieldList(form.fields);
    const operation: Operation = { ...current, ...(form as object), fields };
    installTag(form.tag, { operation, oldForm: () => operation });
    return;
  }
  const { when, ...differences } = form;
  const operation: Operation = { ...current, ...(differences as object) };
  const tagged = findTag(current.tag);
  assert(tagged?.oldForm === null, "one old form shares today's tag", { type });
  tagged.oldForm = (request) => (when(request as RequestOf<Type>) ? operation : null);
}
