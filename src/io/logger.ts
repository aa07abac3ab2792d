/** Where the layers report what an operator should know. One event is one line; `fields` are flat. */
export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

/** The least severe events that are written. */
export const LOG_LEVELS = ['debug', 'info', 'warn', 'error', 'silent'] as const;

export type LogFields = Readonly<Record<string, string | number | boolean | null>>;

export interface Logger {
  log(level: LogLevel, event: string, fields?: LogFields): void;
}

export const silentLogger: Logger = { log: () => {} };
