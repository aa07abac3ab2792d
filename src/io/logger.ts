/** The logging seam, for events that an operator should know of. Each event is one line with flat fields. */
export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

export const LOG_LEVELS = ['debug', 'info', 'warn', 'error', 'silent'] as const;

export type LogFields = Readonly<Record<string, string | number | boolean | null>>;

export interface Logger {
  log(level: LogLevel, event: string, fields?: LogFields): void;
}

export const silentLogger: Logger = { log: () => {} };

/** A logger that adds these fields to every event. */
export function withFields(logger: Logger, added: LogFields): Logger {
  return { log: (level, event, fields) => logger.log(level, event, { ...added, ...fields }) };
}
