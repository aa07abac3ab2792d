/** The `sql` of a lab's own functions. Each call has a connection of its own, through the simulated network. */
import { NoAnswer } from '../errors.ts';
import type { ClientContext, LabEnvironment } from '../lab.ts';
import type { Engine } from './engine.ts';
import {
  encode,
  fieldsOf,
  int16,
  int32,
  type Message,
  MessageReader,
  message,
  POSTGRES_PORT,
  STARTUP,
  takeText,
  VERSION_3,
  valuesOf,
} from './wire.ts';

const TIMEOUT_MS = 10_000;
/** After its name, a column has 18 bytes. Its type is at this offset. */
const [COLUMN_BYTES, TYPE_AT] = [18, 6];

export function labSql(
  { network, clock }: LabEnvironment,
  host: string,
  engine: Engine,
): ClientContext['sql'] {
  return <Row>(text: string, values: readonly unknown[] = []) => {
    if (typeof text !== 'string' || !Array.isArray(values))
      throw new TypeError("sql takes a text and a list of values, as in sql('SELECT $1::int', [1])");
    const startup = message(STARTUP, int32(VERSION_3), 'user', 'postgres', '');
    const request = encode([startup, ...requestsFor(text, values)]);
    // Made here, so that their stacks show the caller.
    const [noAnswer, refused] = [new NoAnswer(`no answer from ${host}`), new Error()];
    return new Promise<Row[]>((resolve, reject) => {
      const reader = new MessageReader('server');
      const answers: Message[] = [];
      let readies = 0;
      const end = (): void => {
        timer.cancel();
        connection.close();
        const error = answers.find(({ type }) => type === 'E');
        if (error !== undefined)
          reject(Object.assign(refused, { message: fieldsOf(error).M, code: fieldsOf(error).C }));
        else if (readies < 2) reject(noAnswer);
        else resolve(lastRows(answers, engine) as Row[]);
      };
      const onData = (bytes: Uint8Array): void => {
        for (const answer of reader.push(bytes)) {
          answers.push(answer);
          // The server is ready once after its greeting, and again after the query.
          if (answer.type === 'Z' && ++readies === 2) end();
        }
      };
      const timer = clock.after(TIMEOUT_MS, end);
      const connection = network.connect({ host, port: POSTGRES_PORT }, { onData, onEnd: end, onClose: end });
      connection.write(request);
    });
  };
}

/** Only a simple query may have several statements, and only an extended one has values. */
function requestsFor(text: string, values: readonly unknown[]): Message[] {
  if (values.length === 0) return [message('Q', text)];
  const parameters = values.flatMap((value) => {
    if (value === null || value === undefined) return [int32(-1)];
    const bytes = Buffer.from(textOf(value));
    return [int32(bytes.length), bytes];
  });
  return [
    message('P', '', text, int16(0)),
    message('B', '', '', int16(0), int16(values.length), Buffer.concat(parameters), int16(0)),
    message('D', 'P'),
    message('E', '', int32(0)),
    message('S'),
  ];
}

function textOf(value: unknown): string {
  if (value instanceof Date) return value.toISOString();
  if (value instanceof Uint8Array) return `\\x${Buffer.from(value).toString('hex')}`;
  if (!Array.isArray(value)) return typeof value === 'object' ? JSON.stringify(value) : String(value);
  const itemOf = (item: unknown): string => {
    if (item === null || item === undefined) return 'NULL';
    return Array.isArray(item) ? textOf(item) : `"${textOf(item).replaceAll(/["\\]/g, '\\$&')}"`;
  };
  return `{${value.map(itemOf)}}`;
}

/** The rows of the last statement. */
function lastRows(answers: readonly Message[], engine: Engine): object[] {
  const end = answers.findLastIndex(({ type }) => type === 'C');
  const own = answers.slice(answers.findLastIndex(({ type }, at) => type === 'C' && at < end) + 1);
  const columns: { name: string; type: number }[] = [];
  for (let rest = own.find(({ type }) => type === 'T')?.body.subarray(2); rest?.length;) {
    const [name, after] = takeText(rest);
    columns.push({ name, type: after.readUInt32BE(TYPE_AT) });
    rest = after.subarray(COLUMN_BYTES);
  }
  const entryOf = (text: string | null, at: number): [string, unknown] => [
    columns[at].name,
    text === null ? null : engine.parse(text, columns[at].type),
  ];
  return own.flatMap(({ type, body }) =>
    type === 'D' ? [Object.fromEntries(valuesOf(body).map(entryOf))] : [],
  );
}
