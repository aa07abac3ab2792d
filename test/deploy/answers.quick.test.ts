import { expect, it } from 'vitest';
import { deployFile } from './files.ts';

it.each([
  'compose.yaml',
  'kubernetes.yaml',
  'sidecar.yaml',
  'systemd/envelopedb.toml',
  'systemd/proxy.toml',
])("%s gives a new cluster Redis' answers", (name) => {
  expect(deployFile(name)).toMatch(/^(answers = "redis"|[^#\n]*ENVELOPEDB_ANSWERS(\n +value)?: redis)$/m);
});
