/** Generates `src/wire/envelopedb_pb.ts` from the schema in `proto/`, or writes it to the file named by the argument. */
import { execFileSync } from 'node:child_process';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const folder = mkdtempSync(join(tmpdir(), 'envelopedb-wire-'));
const PATH = `${join(root, 'node_modules/.bin')}${delimiter}${process.env.PATH}`;
try {
  execFileSync('buf', ['generate', '--output', folder], {
    cwd: join(root, 'proto'),
    env: { ...process.env, PATH },
    stdio: 'inherit',
  });
  copyFileSync(
    join(folder, 'envelopedb/v1/envelopedb_pb.ts'),
    process.argv[2] ?? join(root, 'src/wire/envelopedb_pb.ts'),
  );
} finally {
  rmSync(folder, { recursive: true });
}
