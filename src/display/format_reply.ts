/** Formats replies: annotated and escaped for a terminal, much as redis-cli does, and raw for a pipe. */
import type { ClientReply } from '../client/reply_reader.ts';
import { concatBytes, utf8 } from '../codec/bytes.ts';
import { escapeText, quote } from './escape.ts';
import { prettyJson } from './json.ts';

/** Returns escaped lines. `width` is where lists of numbers wrap; other text is left to the terminal. */
export type Formatter = (reply: ClientReply, width: number) => string[];

/** The general format, which works for any reply. */
export function formatReply(reply: ClientReply, width: number): string[] {
  switch (reply.type) {
    case 'simple':
      return [escapeText(reply.text)];
    case 'error':
      return [`(error) ${escapeText(reply.text)}`];
    case 'integer':
    case 'big-integer':
      return [`(integer) ${reply.value}`];
    case 'bulk':
      if (reply.value === null) return ['(nil)'];
      return prettyJson(reply.value, width)?.map(escapeText) ?? [quote(reply.value)];
    case 'array':
      if (reply.items === null) return ['(nil)'];
      return reply.items.length === 0 ? ['(empty array)'] : numbered(reply.items, width, formatReply);
  }
}

export function numbered<Item>(
  items: readonly Item[],
  width: number,
  format: (item: Item, width: number, at: number) => string[],
): string[] {
  const indent = `${items.length}) `.length;
  return items.flatMap((item, at) =>
    labelled(`${at + 1}) `.padStart(indent), format(item, width - indent, at)),
  );
}

/** Puts the label before the first line, and indents the other lines by `indent`. */
export function labelled(label: string, lines: readonly string[], indent = label.length): string[] {
  return lines.map((line, row) => (row === 0 ? label : ' '.repeat(indent)) + line);
}

/** Each value is followed by a line feed. Nil and an empty list are an empty line. */
export function rawReply(reply: ClientReply): Uint8Array {
  if (reply.type === 'array')
    return reply.items?.length ? concatBytes(reply.items.map(rawReply)) : utf8('\n');
  if (reply.type === 'bulk') return concatBytes([reply.value ?? utf8(''), utf8('\n')]);
  return utf8(`${'text' in reply ? reply.text : reply.value}\n`);
}
