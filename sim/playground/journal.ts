/** What happened, in plain sentences: the visitor's actions, and the nodes' log events that matter to a visitor. */
import type { LogFields } from '../../src/io/logger.ts';

export interface Note {
  readonly atUs: number;
  readonly tone: 'fault' | 'good' | 'plain';
  readonly text: string;
}

export class Journal {
  readonly notes: Note[] = [];
  readonly #nowUs: () => number;
  /** When each node last logged each event. */
  readonly #loggedUs = new Map<string, number>();

  constructor(nowUs: () => number) {
    this.#nowUs = nowUs;
  }

  add(tone: Note['tone'], text: string): void {
    this.notes.push({ atUs: this.#nowUs(), tone, text });
  }

  hasLogged(node: number, event: string, sinceUs: number): boolean {
    return (this.#loggedUs.get(`${node} ${event}`) ?? -1) >= sinceUs;
  }

  onLog(id: number, event: string, fields: LogFields): void {
    this.#loggedUs.set(`${id} ${event}`, this.#nowUs());
    const node = `Node ${id}`;
    const shard = fields.shard === undefined ? '' : ` shard ${fields.shard}`;
    switch (event) {
      case 'leader-known':
        if (fields.leader === id) this.add('good', `${node} leads${shard} in term ${fields.term}`);
        return;
      case 'log-torn-tail-cut':
        this.add('good', `${node} cuts ${fields.bytes} torn bytes off its log`);
        return;
      case 'table-damaged':
        this.add('fault', `${node} finds a wrong checksum in a table`);
        return;
      case 'table-mended':
        this.add('good', `${node} repairs its table from node ${fields.from}`);
        return;
      case 'snapshot-installed':
        this.add('plain', `${node} installs a snapshot${shard && ` of${shard}`}`);
        return;
      default:
    }
  }
}
