/** The old forms of TYPE and COPY. */

import { copying } from '../kinds/keyspace/keys.ts';
import { kindOfValue } from '../kv/records/kind.ts';
import { installOldForm } from './old_form.ts';

// A document is a string.
installOldForm('kind', {
  tag: 'kind',
  run(keys, { bucket, key }) {
    const found = keys.find(bucket, key);
    return { type: 'word', word: found === null ? 'none' : kindOfValue(found).name };
  },
});

// It refuses a vector set, and its lookup of the members does not count towards a transaction's limit.
installOldForm('copy', {
  tag: 'copy',
  ...copying((keys, { bucket, key }) => {
    const { touchedBytes } = keys;
    const found = keys.find(bucket, key);
    keys.touchedBytes = touchedBytes;
    const kind = found && kindOfValue(found);
    return kind?.name === 'vectorset' ? undefined : kind?.members;
  }),
});
