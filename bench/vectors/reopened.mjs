// The new process of reopen.ts. It is plain JavaScript, so that no TypeScript loader adds to its time or memory.
// Prints a line after its first answer. Then reads one effort a line, and answers each with a pass over the queries.
import { existsSync, readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';

const { entry, directory, openOptions, setOptions, queriesPath, count } = JSON.parse(process.argv[2]);
const { dimensions } = setOptions;
const floats = new Float32Array(new Uint8Array(readFileSync(queriesPath)).buffer);
const queries = Array.from({ length: floats.length / dimensions }, (_, row) =>
  floats.slice(row * dimensions, (row + 1) * dimensions),
);

function peakKib() {
  // On Linux `maxRSS` starts at the size of the parent, which has just built the set.
  if (!existsSync('/proc/self/status')) return process.resourceUsage().maxRSS;
  return Number(/VmHWM:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))[1]);
}

function send(message) {
  process.stdout.write(`${JSON.stringify(message)}\n`);
}

const { open } = await import(entry);
const db = await open(directory, openOptions);
const set = db.vectors('docs', setOptions);
send((await set.search(queries[0], { count })).map(({ id }) => Number(id)));
for await (const line of createInterface({ input: process.stdin })) {
  const options = { count, effort: Number(line) };
  const answers = [];
  const startMs = performance.now();
  for (const query of queries) answers.push((await set.search(query, options)).map(({ id }) => Number(id)));
  send({ answers, seconds: (performance.now() - startMs) / 1000, peakBytes: peakKib() * 1024 });
}
await db.close();
