/** The lines that a lab's processes and machines print. */
import { StringDecoder } from 'node:string_decoder';
import { stripVTControlCharacters } from 'node:util';
import type { Host, Hosts } from './hosts.ts';
import type { OutputLine } from './lab.ts';
import type { Print } from './runtime/process_object.ts';
import { US_PER_MS } from './scenario.ts';

const STREAMS = ['stdout', 'stderr'] as const;

export class Output {
  readonly lines: OutputLine[] = [];
  readonly #hosts: Hosts;
  readonly #listeners = new Set<(line: OutputLine) => void>();

  constructor(hosts: Hosts) {
    this.#hosts = hosts;
  }

  /** The output of one life of a process. `flush` adds the last lines, if they lack their ends. */
  open(host: Host): { readonly print: Print; readonly flush: () => void } {
    const decoders = { stdout: new StringDecoder(), stderr: new StringDecoder() };
    const begun = { stdout: '', stderr: '' };
    return {
      print: (stream, bytes) => {
        const [first, ...others] = decoders[stream].write(Buffer.from(bytes)).split('\n');
        begun[stream] += first;
        for (const next of others) {
          this.add(host, stream, begun[stream]);
          begun[stream] = next;
        }
      },
      flush: () => {
        for (const stream of STREAMS) if (begun[stream] !== '') this.add(host, stream, begun[stream]);
      },
    };
  }

  /** Calls `done` for the next line that matches. */
  onNext(pattern: string | RegExp, done: (line: OutputLine) => void): void {
    if (typeof pattern !== 'string' && !(pattern instanceof RegExp))
      throw new TypeError('printed takes a text or a regular expression');
    const listener = (line: OutputLine): void => {
      if (typeof pattern === 'string' ? !line.text.includes(pattern) : line.text.search(pattern) === -1)
        return;
      this.#listeners.delete(listener);
      done(line);
    };
    this.#listeners.add(listener);
  }

  add({ name, lane, role }: Host, stream: OutputLine['stream'], raw: string): void {
    const text = stripVTControlCharacters(raw).replace(/\r$/, '');
    const line = { atMs: this.#hosts.scheduler.nowUs / US_PER_MS, host: name, stream, text };
    this.lines.push(line);
    // A machine's logger may print the real time, if the lab tolerates that.
    this.#hosts.note('print', text, lane, role === 'machine' ? '' : text);
    for (const listener of this.#listeners) listener(line);
  }
}
