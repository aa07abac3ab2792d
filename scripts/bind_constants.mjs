// V8 compiles a module's own constants into its code, but loads and checks an imported or exported name at each use.
// So the built server code gets a local constant for each such name. That is safe because `src` has no import cycles.
// No line moves, and source maps stay valid.
import { parse } from 'acorn';

/** The one export of `src` that is assigned again. */
const REASSIGNED_EXPORT = 'witness';

export function bindConstants(source) {
  const { body } = parse(source, { ecmaVersion: 'latest', sourceType: 'module' });
  let bound = '';
  let copied = 0;
  for (const node of body) {
    const text = source.slice(node.start, node.end);
    const bind = { ImportDeclaration: bindImport, ExportNamedDeclaration: bindExport }[node.type];
    bound += source.slice(copied, node.start) + (bind?.(node, text) ?? text);
    copied = node.end;
  }
  return bound + source.slice(copied);
}

function bindImport({ source, specifiers }, text) {
  const isConstant = ({ type, imported, local }) =>
    type === 'ImportSpecifier' && imported.name !== REASSIGNED_EXPORT && !local.name.endsWith('$');
  if (!source.value.startsWith('.') || specifiers.length === 0 || !specifiers.every(isConstant)) return text;
  const imports = specifiers.map(({ imported, local }) => `${imported.name} as ${local.name}$`);
  const constants = specifiers.map(({ local }) => `${local.name} = ${local.name}$`);
  return `import { ${imports} } from ${source.raw}; const ${constants};${text.replaceAll(/./g, '')}`;
}

function bindExport({ declaration }, text) {
  if (declaration === null) return text;
  const names = (declaration.declarations ?? [declaration]).map(({ id }) => id.name);
  if (names.includes(REASSIGNED_EXPORT)) return text;
  if (['let', 'var'].includes(declaration.kind)) throw new Error(`importers would miss changes of ${names}`);
  // A destructuring has no name.
  if (names.includes(undefined)) return text;
  const exports = names.map((name) => ` const ${name}$ = ${name}; export { ${name}$ as ${name} };`);
  return text.replace('export', '      ') + exports.join('');
}
