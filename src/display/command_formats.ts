/**
 * Compact formats for the replies of particular commands: vectors, search hits and name-value pairs.
 *
 * RESP2 sends all of these as plain arrays, so the command chooses the format. A reply of another form, such as an error,
 * nil or QUEUED, gets the general one.
 */
import type { ClientReply } from '../client/reply_reader.ts';
import { strictUtf8 } from '../codec/bytes.ts';
import { escapeBytes, escapeText, quote } from './escape.ts';
import { type Formatter, formatReply, labelled, numbered } from './format_reply.ts';
import { appendNumbers, briefJson } from './json.ts';
import { bytesOf, inRows, itemsOf } from './replies.ts';
import { isExec, keywordOf, type Words } from './words.ts';

type Items = readonly ClientReply[];

/** The widest that a column gets, in terminal cells. A longer value overflows it. */
const COLUMN_CELLS_MAX = 40;
const FLOAT_DIGITS_MAX = 9;
/** About the precision of the floats that scores are computed from. */
const SCORE_DIGITS = 7;
const READ_TERM = /^(LINEARIZABLE|LEASE|STALE|MAXAGE|MINREV|REV|\d+)$/;

/** @param queued The commands whose replies an EXEC returns. */
export function formatterOf(words: Words, queued: readonly Words[] = []): Formatter {
  if (isExec(words)) return tuple(queued.map((command) => formatterOf(command)));
  const keywords = words.map(keywordOf);
  const [verb, subcommand] = keywords;
  switch (verb) {
    case 'READ': {
      const start = keywords.findIndex((word, at) => at > 0 && !READ_TERM.test(word));
      if (start < 0) return formatReply;
      const read = formatterOf(words.slice(start));
      const hasRevision = keywords.slice(0, start).includes('REV') && keywords[start] !== 'FEED';
      return hasRevision ? tuple([formatReply, read]) : read;
    }
    case 'VEMB':
      return keywords[3] === 'RAW' ? formatReply : vector;
    case 'VSIM': {
      // The first four words hold the key and the query, which may be any text.
      const has = (option: string): boolean => keywords.includes(option, 4);
      return hits([quoted, ...(has('WITHSCORES') ? [score] : []), ...(has('WITHATTRIBS') ? [brief] : [])]);
    }
    case 'VLINKS':
      return listOf(hits(keywords[3] === 'WITHSCORES' ? [quoted, score] : [quoted]));
    case 'VSEARCH':
      return search;
    case 'RANGE':
      return tuple([formatReply, pairs(formatReply, quoted)]);
    case 'VINDEX':
      return subcommand === 'INFO' ? fields : formatReply;
    case 'VINFO':
    case 'HELLO':
    case 'CONFIG':
      return fields;
    case 'ACL':
      if (subcommand === 'LOG') return listOf(fields);
      return subcommand === 'GETUSER' ? fields : formatReply;
    case 'COMMAND':
      return subcommand === 'DOCS' ? pairs(fields, bare) : formatReply;
    case 'CLUSTER':
      return subcommand === 'SHARDS' ? listOf(fields) : report;
    case 'INFO':
    case 'MEMBER':
    case 'CLIENT':
      return report;
    default:
      return formatReply;
  }
}

/** Applies `format` to a non-empty array whose length is a multiple of `rowItems`. */
function arrayFormatter(format: (items: Items, width: number) => string[], rowItems = 1): Formatter {
  return (reply, width) => {
    const items = itemsOf(reply);
    return items.length > 0 && items.length % rowItems === 0
      ? format(items, width)
      : formatReply(reply, width);
  };
}

function listOf(format: Formatter): Formatter {
  return arrayFormatter((items, width) => numbered(items, width, format));
}

function tuple(formats: readonly Formatter[]): Formatter {
  return arrayFormatter((items, width) =>
    numbered(items, width, (item, rest, at) => (formats[at] ?? formatReply)(item, rest)),
  );
}

/** Prints a multi-line text, such as INFO, without quotes. */
const report: Formatter = (reply, width) => {
  const text = reply.type === 'bulk' && reply.value !== null ? strictUtf8(reply.value) : null;
  return text?.trimEnd().split(/\r?\n/).map(escapeText) ?? formatReply(reply, width);
};

const vector = arrayFormatter((items, width) => {
  const lines = [''];
  appendNumbers(lines, items.map(component), '', width);
  return lines;
});

/** One numbered line for each hit, in aligned columns. A hit may be nested or flat, which differs between RESP2 and RESP3. */
function hits(columns: readonly ((item: ClientReply) => string)[]): Formatter {
  return (reply, width) => {
    const items = itemsOf(reply).flatMap((item) => (item.type === 'array' ? itemsOf(item) : [item]));
    if (items.length === 0 || items.length % columns.length !== 0) return formatReply(reply, width);
    const rows = inRows(items, columns.length).map((row) => row.map((item, at) => columns[at](item)));
    const widths = columns.map((_format, at) => columnWidth(rows.map((row) => row[at])));
    return numbered(rows, width, (row) => [
      row
        .map((cell, at) => cell.padEnd(widths[at]))
        .join('  ')
        .trimEnd(),
    ]);
  };
}

/** With NOCONTENT a hit has no value. */
const search: Formatter = (reply, width) =>
  hits(itemsOf(itemsOf(reply)[0]).length === 2 ? [quoted, score] : [quoted, score, brief])(reply, width);

function pairs(formatValue: Formatter, formatName: (name: ClientReply) => string): Formatter {
  return arrayFormatter((items, width) => {
    const rows = inRows(items, 2);
    const names = rows.map(([name]) => formatName(name));
    const cells = columnWidth(names);
    return rows.flatMap(([, value], at) =>
      labelled(`${names[at].padEnd(cells)}  `, formatValue(value, width - cells - 2), cells + 2),
    );
  }, 2);
}

/** The fields of a record. A field may hold a list of words, or a list of further records. */
const fields: Formatter = pairs((value, width) => {
  const items = itemsOf(value);
  if (items.some((item) => item.type === 'array')) return listOf(fields)(value, width);
  return [(items.length > 0 ? items : [value]).map(quoted).join(' ')];
}, bare);

function columnWidth(cells: readonly string[]): number {
  return cells.reduce((most, { length }) => (length > COLUMN_CELLS_MAX ? most : Math.max(most, length)), 0);
}

/** The shortest decimal that gives the same 32-bit float. The node sends the digits of a double. */
function component(item: ClientReply): string {
  const value = Number(bare(item));
  for (let digits = 1; digits <= FLOAT_DIGITS_MAX && value !== 0; digits++) {
    const short = Number(value.toPrecision(digits));
    if (Math.fround(short) === value) return String(short);
  }
  return bare(item);
}

function score(item: ClientReply): string {
  const value = Number(bare(item));
  return Number.isFinite(value) ? String(Number(value.toPrecision(SCORE_DIGITS))) : bare(item);
}

/** Formats a number or a field name without quotes. */
function bare(item: ClientReply): string {
  return item.type === 'bulk' && item.value !== null ? escapeBytes(item.value) : quoted(item);
}

function quoted(item: ClientReply): string {
  if (item.type === 'integer' || item.type === 'big-integer') return String(item.value);
  if (item.type === 'bulk' && item.value !== null) return quote(item.value);
  return formatReply(item, Number.POSITIVE_INFINITY).join(' ');
}

function brief(item: ClientReply): string {
  const json = briefJson(bytesOf(item));
  return json === null ? quoted(item) : escapeText(json);
}
