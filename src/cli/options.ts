/** The types of command-line options, and short ways to declare them. */

export type OptionSpec = StringOption | IntegerOption | FlagOption;

export interface StringOption {
  readonly type: 'string';
  /** The upper-case placeholder for the value in help texts. */
  readonly valueName: string;
  readonly default: string;
  readonly choices?: readonly string[];
  /** A one-letter alias. `-h` without a value still asks for help. */
  readonly short?: string;
  /** It may be given several times: see `listOf`. */
  readonly repeats?: true;
  /** Another name, on the command line only. */
  readonly alias?: string;
  readonly description: string;
}

interface IntegerOption {
  readonly type: 'integer';
  readonly valueName: string;
  readonly default: number;
  /** Inclusive bounds. Neither is negative. */
  readonly min: number;
  readonly max: number;
  readonly description: string;
}

interface FlagOption {
  readonly type: 'flag';
  readonly description: string;
}

export function textOption(valueName: string, description: string, usual = ''): StringOption {
  return { type: 'string', valueName, default: usual, description };
}

export const DEFAULT_NODE = { host: '127.0.0.1', port: 9001 };

/** `--node`, which every tool that talks to a cluster takes. */
export const NODE_OPTION = textOption(
  'HOST:PORT',
  'Any node of the cluster',
  `${DEFAULT_NODE.host}:${DEFAULT_NODE.port}`,
);

export function choiceOption(
  valueName: string,
  choices: readonly string[],
  description: string,
  usual = '',
): OptionSpec {
  return { ...textOption(valueName, description, usual), choices };
}

function integerOption(valueName: string) {
  return (usual: number, min: number, max: number, description: string): OptionSpec => {
    return { type: 'integer', valueName, default: usual, min, max, description };
  };
}

export const [bytes, ms, seconds, count, port] = ['BYTES', 'MS', 'SECONDS', 'N', 'PORT'].map(integerOption);
