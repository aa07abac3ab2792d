/** Reads the parts of a reply. A part that is missing or has another type reads as empty. */
import type { CommandParts } from '../client/command_connection.ts';
import type { ClientReply } from '../client/reply_reader.ts';
import { fromUtf8 } from '../codec/bytes.ts';

export function itemsOf(reply: ClientReply | undefined): readonly ClientReply[] {
  return reply?.type === 'array' ? (reply.items ?? []) : [];
}

export function bytesOf(reply: ClientReply | undefined): Uint8Array {
  return (reply?.type === 'bulk' ? reply.value : null) ?? new Uint8Array(0);
}

export function textOf(reply: ClientReply | undefined): string {
  return reply?.type === 'simple' ? reply.text : fromUtf8(bytesOf(reply));
}

export function numberOf(reply: ClientReply | undefined): number {
  return reply?.type === 'integer' || reply?.type === 'big-integer' ? Number(reply.value) : 0;
}

export function inRows<Item>(items: readonly Item[], width: number): Item[][] {
  return Array.from({ length: items.length / width }, (_none, at) =>
    items.slice(width * at, width * (at + 1)),
  );
}

/** The names and values of a reply such as VINFO's. */
export function fieldsOf(reply: ClientReply): Map<string, string> {
  const texts = itemsOf(reply).map((item) => (item.type === 'integer' ? String(item.value) : textOf(item)));
  return new Map(texts.flatMap((name, at) => (at % 2 === 0 ? [[name, texts[at + 1] ?? '']] : [])));
}

/** The `name:value` lines of INFO or SHARD STATUS. */
export function infoFieldsOf(text: string): Map<string, string> {
  return new Map([...text.matchAll(/^(\w+):(.*)$/gm)].map(([, name, value]) => [name, value]));
}

/** @throws ClientError, also for an error reply. */
export type Ask = (...parts: CommandParts) => Promise<ClientReply>;
