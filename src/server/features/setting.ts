/** A setting that CONFIG reads and changes. */
import { utf8 } from '../../codec/bytes.ts';
import { integerIn } from '../../protocol/arguments.ts';

export interface Setting {
  readonly value: string;
  /** Returns a function that applies the change, or an error message. */
  readonly parse: (name: string, text: string) => (() => void) | string;
}

export type Settings = Readonly<Record<string, Setting>>;

export function fixedSetting(value: string | number): Setting {
  return {
    value: String(value),
    parse: (name, text) => (text === String(value) ? () => {} : `'${name}' is always '${value}'`),
  };
}

export function integerSetting(
  value: number,
  [least, most]: readonly [number, number],
  set: (value: number) => void,
): Setting {
  return {
    value: String(value),
    parse: (name, text) => {
      const wanted = integerIn(utf8(text), least, most);
      return wanted === null ? `${name} is a whole number from ${least} to ${most}` : () => set(wanted);
    },
  };
}
