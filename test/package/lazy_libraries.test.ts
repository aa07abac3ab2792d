/** Stems and matches are stored, so the bundles must give those that the sources' tests pin. */
import { mkdtempDisposableSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { build } from 'rolldown';
import { expect, it } from 'vitest';
import { LAZY_LIBRARIES } from '../../scripts/build/lazy_libraries.ts';
import { ROOT } from '../../sim/root.ts';
import { compilePattern } from '../../src/kinds/json/pattern.ts';
import { STEMMERS } from '../../src/kinds/search/define/stemmers.ts';

const WORDS =
  `aufeinanderfolgenden continuellement hablamos abbandonarlo undersøgelserne taloissamme házakban kitaplarımızdan
  mempermainkan bhfuinneog knygomis бегающими кућама άνθρωποι المكتبات գրքերում किताबहरू लड़कियाँ புத்தகங்கள்`.split(
    /\s+/,
  );

async function bundled(source: string) {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'envelopedb-lazy-'));
  const file = join(folder.path, 'bundle.mjs');
  const { output } = await build({
    cwd: ROOT,
    input: source,
    platform: 'node',
    plugins: [LAZY_LIBRARIES],
    output: { file },
  });
  expect(output[0].code).toContain('compileFunction(');
  return createRequire(import.meta.url)(file);
}

it('stems as the sources do', async () => {
  const stemsOf = (all: typeof STEMMERS) => Object.values(all).map((stem) => WORDS.map((word) => stem(word)));
  expect(stemsOf((await bundled('src/kinds/search/define/stemmers.ts')).STEMMERS)).toEqual(stemsOf(STEMMERS));
});

it('matches as the sources do', async () => {
  const matchesOf = (compile: typeof compilePattern) =>
    ['^\\p{Greek}+$', '(?i)КУЋ', 'en$', '('].map((source) =>
      WORDS.map((word) => compile(source)?.matcher(word).find()),
    );
  expect(matchesOf((await bundled('src/kinds/json/pattern.ts')).compilePattern)).toEqual(
    matchesOf(compilePattern),
  );
});
