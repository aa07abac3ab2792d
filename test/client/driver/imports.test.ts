import { readFileSync } from 'node:fs';
import { build } from 'esbuild';
import { expect, it } from 'vitest';
import { LIBRARY } from '../../../src/client/driver/engine/channel.ts';

it('envelopedb/client loads no server or storage code', async () => {
  const { metafile } = await build({
    entryPoints: ['src/client/index.ts'],
    bundle: true,
    packages: 'external',
    platform: 'node',
    metafile: true,
    write: false,
  });
  const files = Object.keys(metafile.inputs);
  const allowed =
    /^src\/(client|wire|base|codec|io\/node\/(bare_socket|network|connection|listener|clock|boot_clock|timers|turn|random))\b/;
  expect(files).toContain('src/client/once_client.ts');
  expect(files.filter((file) => !allowed.test(file))).toEqual([]);
  const imports = Object.values(metafile.inputs).flatMap((input) => input.imports.map(({ path }) => path));
  expect(imports.filter((path) => !/^(src\/|node:|@bufbuild\/protobuf)/.test(path))).toEqual([]);
});

it("the driver reports the package's version", () => {
  expect(JSON.parse(readFileSync('package.json', 'utf8'))).toMatchObject({ version: LIBRARY.libraryVersion });
});
