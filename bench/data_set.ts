/**
 * A set of keys that share one value, with load scripts that write and read them in RESP. The keys are named as by
 * `redis-benchmark -r`.
 */
import { type Script, withLoad } from './load.ts';

const KEY = 'key:000000000000';
const OK = '+OK\r\n';
const FILL_BYTES = 16 * 1024;
const ZERO = 0x30;

export class DataSet {
  readonly #keys: number;
  readonly #value: string;

  constructor({ keys, valueBytes }: { readonly keys: number; readonly valueBytes: number }) {
    this.#keys = keys;
    this.#value = 'v'.repeat(valueBytes);
  }

  /** SETs of random keys. */
  sets(pipeline = 1): Script {
    return script(['SET', KEY, this.#value], OK, pipeline, this.#anyKey);
  }

  /** GETs of random keys. Call `fill` first. @param verb GET with any prefix, such as a read level. */
  gets(pipeline = 1, verb = 'GET'): Script {
    return script([...verb.split(' '), KEY], bulk(this.#value), pipeline, this.#anyKey);
  }

  /** Writes the keys from number `first` on. */
  async fill(port: number, first = 0): Promise<void> {
    let next = first;
    const pipeline = Math.ceil(FILL_BYTES / (KEY.length + this.#value.length));
    const sets = script(['SET', KEY, this.#value], OK, pipeline, () => next++ % this.#keys);
    await withLoad([port], 8, (load) => load.run((step) => (next < this.#keys ? sets(step) : null)));
  }

  readonly #anyKey = (): number => Math.floor(Math.random() * this.#keys);
}

function script(words: readonly string[], answer: string, pipeline: number, nextKey: () => number): Script {
  const command = `*${words.length}\r\n${words.map(bulk).join('')}`;
  const lastDigit = command.indexOf(KEY) + KEY.length - 1;
  const template = Buffer.from(command.repeat(pipeline));
  const reply = Buffer.from(answer.repeat(pipeline));
  return () => {
    const request = Buffer.from(template);
    for (let n = 0; n < pipeline; n++) {
      let at = n * command.length + lastDigit;
      for (let key = nextKey(); key > 0; key = Math.floor(key / 10)) request[at--] = ZERO + (key % 10);
    }
    return { request, reply, operations: pipeline };
  };
}

function bulk(text: string): string {
  return `$${text.length}\r\n${text}\r\n`;
}
