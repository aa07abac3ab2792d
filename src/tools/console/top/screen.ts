/** The contract between the application and its screens. */
import type { Line, Size } from './layout.ts';

/** Keys or columns, each with its meaning. */
export type Guide = readonly (readonly [term: string, meaning: string])[];

export interface Screen {
  readonly title: string;
  /** The keys for the help line. */
  readonly help: string;
  /** The rows of this screen's help page. */
  readonly guide: Guide;
  render(size: Size): Line[];
  /** Other keys are still handled while this is pending. A rejection appears in the status line. */
  onKey(key: string): void | Promise<void>;
  /** Called when the screen is opened, and at each poll while it is shown. */
  refresh?(): Promise<void>;
}

export interface Ui {
  /** Resolves with null if the user cancels. */
  input(question: string, initial?: string): Promise<string | null>;
  /** Asks first, then makes the change and shows the message that it returns. */
  confirm(question: string, change: () => Promise<string>): Promise<void>;
}
