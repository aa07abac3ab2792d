/** The schemas of the messages, as Kafka Connect's `JsonConverter` reads them. Debezium knows its envelope by the end of the name. */

interface Schema {
  readonly type: string;
  readonly optional: boolean;
  readonly name?: string;
  readonly fields?: readonly (Schema & { readonly field: string })[];
}

const TEXT: Schema = { type: 'string', optional: false };
const NUMBER: Schema = { type: 'int64', optional: false };

function optional(schema: Schema): Schema {
  return { ...schema, optional: true };
}

function struct(name: string, fields: Readonly<Record<string, Schema>>): Schema {
  return {
    type: 'struct',
    optional: false,
    name,
    fields: Object.entries(fields).map(([field, one]) => ({ field, ...one })),
  };
}

export function connectSchemas(topic: string): Record<'key' | 'value', string> {
  const names = { bucket: TEXT, key: TEXT, key_encoding: TEXT };
  const row = optional(
    struct(`${topic}.Value`, {
      ...names,
      type: TEXT,
      value: optional(TEXT),
      value_base64: optional(TEXT),
      expires_at_ms: optional(NUMBER),
      members: optional(TEXT),
    }),
  );
  const source = struct('io.envelopedb.Source', {
    ...{
      version: TEXT,
      connector: TEXT,
      name: TEXT,
      ts_ms: NUMBER,
      snapshot: TEXT,
      db: TEXT,
      table: TEXT,
      id: TEXT,
    },
    ...{
      shard: optional(NUMBER),
      index: NUMBER,
      cause: TEXT,
      continues: { type: 'boolean', optional: false },
    },
  });
  const transaction = optional(struct('event.block', { id: TEXT }));
  const envelope = struct(`${topic}.Envelope`, {
    before: row,
    after: row,
    source,
    op: TEXT,
    ts_ms: NUMBER,
    transaction,
  });
  return { key: JSON.stringify(struct(`${topic}.Key`, names)), value: JSON.stringify(envelope) };
}
