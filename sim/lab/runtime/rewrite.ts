/**
 * Turns a module's text into the body of a function. Node's own ES modules cannot be unloaded, or given other globals.
 *
 * Only `import` and `export` are touched, and every other character keeps its line and column. Imported names stay as they are:
 * `sources.ts` puts an object with a getter for each into the function's scope, so bindings are live.
 */
import type { AnyNode, Identifier, Literal, Pattern, Program } from 'acorn';

/** These names are short enough to replace `import` and `export default` without moving a column. */
export const IMPORT = '$imprt';
const DEFAULT = '$default';

/** A name in another module. Null stands for its whole namespace. */
export interface Imported {
  readonly from: string;
  readonly name: string | null;
}

export class Rewritten {
  /** The specifiers of its static imports, in order. */
  readonly requests = new Set<string>();
  /** By local name. */
  readonly imports = new Map<string, Imported>();
  /** The local name of each export. */
  readonly exports = new Map<string, string>();
  readonly reexports = new Map<string, Imported>();
  /** The specifiers of `export *`. */
  readonly stars: string[] = [];
  readonly body: string;
  hasTopLevelAwait = false;

  readonly #text: string;
  readonly #edits: [start: number, end: number, text: string][] = [];

  constructor(text: string, program: Program) {
    this.#text = text;
    for (const statement of program.body) this.#declare(statement);
    this.#visit(program, 'top');
    let [body, copied] = ['', 0];
    for (const [start, end, replacement] of this.#edits.sort((a, b) => a[0] - b[0])) {
      const blank = text.slice(start, end).replaceAll(/./g, ' ');
      body +=
        text.slice(copied, start) +
        replacement +
        blank.replace(new RegExp(`^ {0,${replacement.length}}`), '');
      copied = end;
    }
    this.body = body + text.slice(copied);
  }

  #declare(node: Program['body'][number]): void {
    if (!/^(Import|Export)/.test(node.type)) return;
    const from = 'source' in node && node.source ? nameOf(node.source) : '';
    if (from !== '') this.requests.add(from);
    let removedUntil = node.end;
    if (node.type === 'ImportDeclaration') {
      for (const one of node.specifiers) {
        const name =
          one.type === 'ImportSpecifier'
            ? nameOf(one.imported)
            : one.type === 'ImportDefaultSpecifier'
              ? 'default'
              : null;
        this.imports.set(one.local.name, { from, name });
      }
    } else if (node.type === 'ExportAllDeclaration') {
      if (node.exported) this.reexports.set(nameOf(node.exported), { from, name: null });
      else this.stars.push(from);
    } else if (node.type === 'ExportNamedDeclaration') {
      const { declaration, specifiers } = node;
      for (const { local, exported } of specifiers) {
        if (from === '') this.exports.set(nameOf(exported), nameOf(local));
        else this.reexports.set(nameOf(exported), { from, name: nameOf(local) });
      }
      const declared = declaration?.type === 'VariableDeclaration' ? declaration.declarations : [declaration];
      for (const name of declared.flatMap((one) => namesIn(one?.id))) this.exports.set(name, name);
      removedUntil = declaration?.start ?? node.end;
    } else if (node.type === 'ExportDefaultDeclaration') {
      const { declaration } = node;
      const id =
        declaration.type === 'FunctionDeclaration' || declaration.type === 'ClassDeclaration'
          ? declaration.id
          : null;
      this.exports.set('default', id?.name ?? DEFAULT);
      removedUntil = this.#text.indexOf('default', node.start) + 'default'.length;
      if (!id && declaration.type === 'FunctionDeclaration') {
        const head = `;${declaration.async ? 'async ' : ''}function${declaration.generator ? '*' : ''} ${DEFAULT}`;
        this.#edits.push([node.start, this.#text.indexOf('(', declaration.start), head]);
        return;
      }
      if (!id) {
        this.#edits.push([node.start, removedUntil, `;let ${DEFAULT}=`], [node.end, node.end, ';']);
        return;
      }
    }
    this.#edits.push([node.start, removedUntil, ';']);
  }

  #visit(node: AnyNode, place: 'top' | 'function'): void {
    if (node.type === 'ImportExpression' || (node.type === 'MetaProperty' && node.meta.name === 'import'))
      this.#edits.push([node.start, node.start + IMPORT.length, IMPORT]);
    const awaits =
      node.type === 'AwaitExpression' ||
      (node.type === 'ForOfStatement' && node.await) ||
      (node.type === 'VariableDeclaration' && node.kind === 'await using');
    if (awaits && place === 'top') this.hasTopLevelAwait = true;
    for (const child of Object.values(node).flat())
      if (typeof child?.type === 'string')
        this.#visit(child, node.type.includes('Function') ? 'function' : place);
  }
}

function nameOf(node: Identifier | Literal): string {
  return node.type === 'Identifier' ? node.name : String(node.value);
}

function namesIn(pattern: Pattern | null | undefined): string[] {
  switch (pattern?.type) {
    case 'Identifier':
      return [pattern.name];
    case 'ObjectPattern':
      return pattern.properties.flatMap((one) => namesIn(one.type === 'Property' ? one.value : one));
    case 'ArrayPattern':
      return pattern.elements.flatMap(namesIn);
    case 'RestElement':
      return namesIn(pattern.argument);
    case 'AssignmentPattern':
      return namesIn(pattern.left);
    default:
      return [];
  }
}
