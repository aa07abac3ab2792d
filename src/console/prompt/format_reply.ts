/** Formats replies as redis-cli does: annotated and escaped for a terminal, raw for a pipe. */
import type { ClientReply } from '../../client/reply_reader.ts';
import { concatBytes, strictUtf8, utf8 } from '../../codec/bytes.ts';
import { escapeText, quote } from '../escape.ts';
import { prettyJson } from '../json.ts';

/** These verbs answer with lines of text for people. */
const REPORTS = ['INFO', 'MEMBER', 'CLIENT', 'CLUSTER'];

export function formatReply(reply: ClientReply, verb = ''): string[] {
  switch (reply.type) {
    case 'simple':
      return [escapeText(reply.text)];
    case 'error':
      return [`(error) ${escapeText(reply.text)}`];
    case 'integer':
    case 'big-integer':
      return [`(integer) ${reply.value}`];
    case 'bulk': {
      if (reply.value === null) return ['(nil)'];
      const lines = REPORTS.includes(verb)
        ? strictUtf8(reply.value)?.trimEnd().split(/\r?\n/)
        : prettyJson(reply.value);
      return lines?.map(escapeText) ?? [quote(reply.value)];
    }
    case 'array': {
      if (reply.items === null) return ['(nil)'];
      if (reply.items.length === 0) return ['(empty array)'];
      const width = `${reply.items.length}) `.length;
      return reply.items.flatMap((item, at) =>
        formatReply(item).map((line, row) => (row === 0 ? `${at + 1}) ` : '').padStart(width) + line),
      );
    }
  }
}

/** Each value is followed by a line feed. Nil and an empty list are an empty line. */
export function rawReply(reply: ClientReply): Uint8Array {
  if (reply.type === 'array')
    return reply.items?.length ? concatBytes(reply.items.map(rawReply)) : utf8('\n');
  if (reply.type === 'bulk') return concatBytes([reply.value ?? utf8(''), utf8('\n')]);
  return utf8(`${'text' in reply ? reply.text : reply.value}\n`);
}
