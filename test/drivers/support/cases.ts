/** Reads the conformance cases. `clients/conformance/README.md` describes their format. */
import { readdirSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';

export type Target = 'plain' | 'tls' | 'unsplit';

export interface Case {
  readonly name: string;
  readonly on: readonly Target[];
  /** It would starve the cases that run beside it. */
  readonly alone?: boolean;
  /** Its first client connects through the proxy, which may play two regions. */
  readonly proxy?: boolean | 'regions';
  readonly steps: readonly Step[];
}

/** The other fields of a step with an `op` are the arguments of that call. */
export interface Step {
  readonly op?: string;
  readonly proxy?: string;
  readonly sleepMs?: number;
  readonly steps?: readonly Step[];
  readonly await?: string;
  readonly pending?: string;
  readonly value?: unknown;

  readonly times?: number;
  readonly parallel?: number;
  readonly background?: string;
  readonly eventually?: boolean;
  readonly withinMs?: number;
  readonly expect?: unknown;
  readonly error?: unknown;
  readonly save?: string;
  readonly note?: string;
}

const DIRECTORY = new URL('../../../clients/conformance/cases/', import.meta.url);

export function readCases(): Case[] {
  return readdirSync(DIRECTORY).flatMap((file) => {
    const cases: Case[] = JSON.parse(readFileSync(new URL(file, DIRECTORY), 'utf8'));
    const topic = basename(file, '.json');
    return cases.map((one) => ({ ...one, on: one.on ?? ['plain', 'tls'], name: `${topic}: ${one.name}` }));
  });
}
