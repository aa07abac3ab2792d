/** Reads a value that the index lacks from the document itself. */

import type { Steps } from '../../../kv/records/reading.ts';
import type { Path } from '../define/schema.ts';
import { type Found, openDocument } from '../write/document.ts';
import { billShown } from './hidden.ts';
import { type IndexView, LOOKUP_WORK } from './index_view.ts';

/** The values that are not null. @param id That of a document which the view shows. */
export function* storedValues(view: IndexView, id: number, path: Path): Steps<Found[]> {
  const { reading, index, schema } = view;
  const place = { bucket: index.bucket, key: view.row(id).key };
  const stored = reading.keys.find(place.bucket, place.key);
  const document =
    stored && (yield* reading.run(openDocument(reading.keys, place, stored, schema.definition.on, [path])));
  const found = document === null ? [] : yield* reading.run(document.read(path));
  billShown(view, 3 * LOOKUP_WORK);
  if (reading.spend(3 * LOOKUP_WORK)) yield;
  return found.filter((one) => one !== 'null');
}
