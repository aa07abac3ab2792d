/** Runs `child.ts` under callgrind, and reads what it has counted. */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { buildSync } from 'esbuild';
import { nodeLibraries } from '../../test/jobs/node_libraries.ts';
import type { Role } from './child.ts';
import type { Workload } from './workloads.ts';

/** Instructions per operation. */
export interface Count {
  readonly leader: number;
  /** The mean of the two. */
  readonly follower: number;
  readonly all: number;
  /** Of all nodes, by function. A function includes those that V8 has inlined into it. */
  readonly functions: ReadonlyMap<string, number>;
}

const CHILD = fileURLToPath(new URL('./child.ts', import.meta.url));
const VALGRIND = [
  '-q',
  '--tool=callgrind',
  '--smc-check=all-non-file',
  '--instr-atstart=no',
  '--compress-strings=no',
  '--combine-dumps=yes',
  '--dump-before=uv_os_getpriority',
];
/** V8 compiles and collects garbage at moments that any change of the code moves. `bench -- counts` has the allocations. */
const LEFT_OUT =
  /compiler::|_Rb_tree|TranslationArray|IdentityMap|RootIndexMap|RelocIterator|Zone|Assembler|baseline|Parser|interpreter::|Scaveng|Mark|Sweep|Heap|Evacu|Visit|Iterate|FreeList|Space/;
/** Incremental marking would make writes dearer while it runs. A small budget optimises functions sooner. */
const NODE = [
  '--single-threaded',
  '--predictable',
  '--no-incremental-marking',
  '--invocation-count-for-turbofan=400',
  '--invocation-count-for-maglev=60',
];
/** `child.ts` chooses the moment of a full collection. */
const COLLECTING = ['--expose-gc', '--no-flush-bytecode', '--retain-maps-for-n-gc=1000'];
/** V8 would size the heap by the machine's memory and speed. Full collections would then fall at moments that change what it compiles. */
const HEAP = [
  '--initial-old-space-size=1024',
  '--max-old-space-size=2048',
  '--min-semi-space-size=16',
  '--max-semi-space-size=16',
];
/** V8 then lists the addresses of compiled functions in a file of `/tmp`, whatever `TMPDIR` says. */
const NAMING = ['--perf-basic-prof', '--no-logfile-per-isolate'];

/** @param index The URL of a built package's index. */
export async function countInstructions(
  index: string,
  { name, operations }: Workload,
  node = process.execPath,
): Promise<Count> {
  const directory = mkdtempSync(join(tmpdir(), 'envelopedb-instructions-'));
  const [outfile, counts] = [join(directory, 'child.mjs'), join(directory, 'counts')];
  buildSync({ entryPoints: [CHILD], outfile, bundle: true, platform: 'node', format: 'esm' });
  const command = [
    node,
    ...NODE,
    ...COLLECTING,
    ...HEAP,
    ...NAMING,
    outfile,
    index,
    name,
    await nodeLibraries(),
  ];
  const running = promisify(execFile)(
    'valgrind',
    [...VALGRIND, `--callgrind-out-file=${counts}`, ...command],
    {
      cwd: directory,
    },
  );
  const addresses = `/tmp/perf-${running.child.pid}.map`;
  try {
    const roles: Role[] = JSON.parse((await running).stdout);
    const parts = readFileSync(counts, 'latin1').split('\npart: ').slice(1);
    const nameOf = namerOf(readFileSync(addresses, 'latin1'));
    const totals = { leader: 0, follower: 0 };
    const functions = new Map<string, number>();
    for (const [at, role] of roles.entries()) {
      if (role === 'clients') continue;
      for (const [symbol, cost] of ownCosts(parts[at])) {
        totals[role] += cost / operations;
        functions.set(nameOf(symbol), (functions.get(nameOf(symbol)) ?? 0) + cost / operations);
      }
    }
    return {
      leader: totals.leader,
      follower: totals.follower / 2,
      all: totals.leader + totals.follower,
      functions,
    };
  } finally {
    for (const path of [directory, addresses]) rmSync(path, { recursive: true, force: true });
  }
}

/** The functions' own costs in one part of callgrind's file. The line after `calls=` is the cost of the callee. */
export function* ownCosts(part: string): Generator<[symbol: string, instructions: number]> {
  for (const text of part
    .replaceAll(/^calls=.*\n.*\n/gm, '')
    .split('\nfn=')
    .slice(1)) {
    const symbol = text.slice(0, text.indexOf('\n'));
    if (LEFT_OUT.test(symbol)) continue;
    yield [
      symbol,
      [...text.matchAll(/^[\d+*-]\S* (\d+)/gm)].reduce((sum, [, cost]) => sum + Number(cost), 0),
    ];
  }
}

/** Callgrind knows compiled JavaScript only by its address. */
function namerOf(map: string): (symbol: string) => string {
  const code = Array.from(
    map.matchAll(/^(?:0x)?([\da-f]+) ([\da-f]+) (.*)$/gm),
    ([, start, length, name]) => ({
      start: Number.parseInt(start, 16),
      length: Number.parseInt(length, 16),
      name: name.replace(/^\w+:/, '').replace(/file:\S*\/src\/(\S*?):\d+$/, '$1'),
    }),
  );
  const names = new Map<string, string>();
  return (symbol) => {
    if (!names.has(symbol)) {
      const at = symbol.startsWith('0x') ? Number.parseInt(symbol, 16) : -1;
      const found =
        at < 0 ? undefined : code.findLast(({ start, length }) => start <= at && at < start + length);
      names.set(symbol, found?.name ?? symbol.replace(/'\d+$|\(.*/, ''));
    }
    return names.get(symbol) ?? symbol;
  };
}
