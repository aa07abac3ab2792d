/**
 * V8 compiles a module's own constants into its code, but loads and checks an imported or exported name at each use. So each
 * bundle gets a local constant for such a name, unless the name can be assigned. The bundles must not import each other in a circle.
 *
 * This reads the bundler's output, which has each import and export on one line, and indents all but the top level.
 */
import { posix } from 'node:path';

const IMPORT = /^import \{ (.*) \} from "(\.[^"]*)";$/gm;
const EXPORT = /^export \{ (.*) \};$/m;
const CONSTANT = /^(?:const|(?:async )?function\*?) ([\w$]+)/gm;
/** The bundler declares each class as a variable. */
const CLASS = /^var (?=[\w$]+ = class\b)/gm;

/** Takes and returns the text of each bundle, by its path. */
export function bindConstants(bundles: ReadonlyMap<string, string>): Map<string, string> {
  const exporters = new Map([...bundles].map(([path, text]) => [path, bindExports(text)]));
  return new Map(
    [...exporters].map(([path, { text }]) => [
      path,
      text.replaceAll(IMPORT, (line, list: string, from: string) => {
        const constants = exporters.get(posix.join(path, '..', from))?.constants;
        const pairs = pairsOf(list);
        const bound = pairs.filter(([imported]) => constants?.has(imported));
        if (bound.length === 0) return line;
        const names = pairs.map(([name, local]) => `${name} as ${local}${constants?.has(name) ? '$$' : ''}`);
        return `import { ${names.join(', ')} } from "${from}"; const ${bound.map(([, local]) => `${local} = ${local}$$`).join(', ')};`;
      }),
    ]),
  );
}

/** `constants` has the exported names that cannot change. */
function bindExports(bundle: string): { text: string; constants: Set<string> } {
  const text = bundle.replaceAll(CLASS, 'const ');
  const own = new Set(text.matchAll(CONSTANT).map(([, name]) => name));
  const pairs = pairsOf(EXPORT.exec(text)?.[1] ?? '');
  const bound = pairs.filter(([local]) => own.has(local));
  const constants = new Set(bound.map(([, exported]) => exported));
  if (bound.length === 0) return { text, constants };
  const copies = new Set(bound.map(([local]) => `${local}$$ = ${local}`));
  const names = pairs.map(([local, exported]) => `${local}${own.has(local) ? '$$' : ''} as ${exported}`);
  const ending = `const ${[...copies].join(', ')}; export { ${names.join(', ')} };`;
  return { text: text.replace(EXPORT, () => ending), constants };
}

/** Reads `a, b as c`. */
function pairsOf(list: string): (readonly [string, string])[] {
  return list.split(', ').map((item) => {
    const [first, second = first] = item.split(' as ');
    return [first, second];
  });
}
