/** Writes the typed collections of all languages from `description.ts`: `node --import tsx clients/collections/generate.ts`. */
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import * as go from './go.ts';
import * as python from './python.ts';
import * as rust from './rust.ts';
import * as typescript from './typescript.ts';

/** The text of each generated file, by its path in the repository. */
export const GENERATED: Readonly<Record<string, string>> = {
  'src/client/driver/collections_generated.ts': typescript.driver(),
  'src/client/driver/transaction_generated.ts': typescript.transactions(),
  'src/embedded/collections_generated.ts': typescript.embedded(),
  'src/embedded/transaction_generated.ts': typescript.embeddedTransactions(),
  'clients/python/src/envelopedb/_collections.py': python.asynchronous(),
  'clients/python/src/envelopedb/_sync_collections.py': python.blocking(),
  'clients/go/collections.go': go.driver(),
  'clients/rust/src/collections.rs': rust.driver(),
  'clients/rust/tools/agent/src/collections.rs': rust.agent(),
};

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (const [path, text] of Object.entries(GENERATED))
    writeFileSync(new URL(`../../${path}`, import.meta.url), text);
}
