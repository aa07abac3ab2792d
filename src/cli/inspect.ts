/** `envelopedb inspect FILE`: prints the contents of a store file, one line per structure. */
import { existsSync, statSync } from 'node:fs';
import { EnvelopeError } from '../base/errors.ts';
import { LIST } from '../directory/paths.ts';
import { nodeCompressions } from '../io/node/compression.ts';
import { NodeDisk } from '../io/node/disk.ts';
import { inspect } from '../tools/inspect/inspect.ts';
import type { Field, Fields, Item } from '../tools/inspect/item.ts';
import { isArchive, splitMember, withInput } from './backup_input.ts';
import { describeKey, describeText } from './describe.ts';
import { Printer } from './printer.ts';

export interface InspectCommand {
  readonly file: string;
  readonly json: boolean;
  readonly values: boolean;
  /** The most records to print. 0 means no limit. */
  readonly limit: number;
}

/** Fields whose bytes are not store keys. */
const PLAIN_BYTES: ReadonlySet<string> = new Set(['value']);
/** Width of the offset column. Offsets up to 10 GB line up. */
const OFFSET_DIGITS = 10;

/** Returns false if the inspected part is damaged. */
export async function runInspect(command: InspectCommand): Promise<boolean> {
  const packed = isArchive(command.file)
    ? { archive: command.file, member: LIST }
    : splitMember(command.file);
  if (packed === null) return await inspectFile(command);
  const { archive, member } = packed;
  return await withInput(archive, { member, onDamage: 'go-on' }, async ({ directory, damage }) => {
    if (damage !== null) process.stderr.write(`envelopedb: ${damage}\n`);
    return (await inspectFile({ ...command, file: `${directory}/${member}` })) && damage === null;
  });
}

async function inspectFile({ file, json, values, limit }: InspectCommand): Promise<boolean> {
  if (!existsSync(file)) throw new EnvelopeError('USAGE', `there is no file ${file}`);
  if (statSync(file).isDirectory()) {
    throw new EnvelopeError('USAGE', `${file} is a directory: name a file in it, or see envelopedb verify`);
  }
  const items = inspect(new NodeDisk({ reads: 'pread' }), file, {
    values: values ? 'shown' : 'hidden',
    compressions: nodeCompressions,
  });
  const printer = new Printer(process.stdout);
  let isWhole = true;
  let records = 0;
  for (const item of items) {
    records += item.depth;
    if (limit > 0 && records > limit) {
      if (!json) await printer.line(`${' '.repeat(OFFSET_DIGITS)}  more follow (--limit ${limit})`);
      break;
    }
    if (item.type === 'damage') isWhole = false;
    if (!(await printer.line(json ? itemAsJson(item) : itemAsText(item)))) return isWhole;
  }
  await printer.end();
  return isWhole;
}

/** Formats `offset  type name=value ...`. Records are indented under their blocks. */
export function itemAsText({ type, offset, depth, fields }: Item): string {
  const head = `${String(offset).padStart(OFFSET_DIGITS)}  ${'  '.repeat(depth)}`;
  if (type === 'damage') return `${head}DAMAGED ${fieldsAsText(fields)}`;
  const text = fieldsAsText(fields);
  return text === '' ? `${head}${type}` : `${head}${type} ${text}`;
}

function fieldsAsText(fields: Fields): string {
  return Object.entries(fields)
    .map(([name, value]) => (name === 'what' ? String(value) : `${name}=${fieldAsText(name, value)}`))
    .join(' ');
}

function fieldAsText(name: string, value: Field): string {
  if (typeof value === 'number') return String(value);
  if (typeof value === 'string') return isPlain(value) ? value : JSON.stringify(value);
  if (value instanceof Uint8Array) {
    const text = PLAIN_BYTES.has(name) ? describeText(value) : describeKey(value);
    return isPlain(text) ? text : `"${text}"`;
  }
  return `[${value.map((one) => `{${fieldsAsText(one)}}`).join(' ')}]`;
}

/** Whether the text is unambiguous without quotes. */
function isPlain(text: string): boolean {
  return /^[^\s"=[\]{}]+$/.test(text);
}

/** Formats one JSON object. Bytes appear twice: as text, and in hexadecimal in a field whose name ends in `Hex`. */
export function itemAsJson({ type, offset, fields }: Item): string {
  return JSON.stringify({ type, offset, ...fieldsAsJson(fields) });
}

function fieldsAsJson(fields: Fields): Record<string, unknown> {
  const json: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(fields)) {
    if (value instanceof Uint8Array) {
      json[name] = PLAIN_BYTES.has(name) ? describeText(value) : describeKey(value);
      json[`${name}Hex`] = value.toHex();
    } else json[name] = typeof value === 'object' ? value.map(fieldsAsJson) : value;
  }
  return json;
}
