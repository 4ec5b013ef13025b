import { SILENT_LOGGER, type LogFields, type Logger as NodeLogger } from '../base/index.js';
import type { Logger } from './types.js';

/** The node's logger, which writes to the caller's. */
export function loggerOn(target: Logger | undefined, known: LogFields = {}): NodeLogger {
  if (target === undefined) return SILENT_LOGGER;
  const writer = (level: keyof Logger) => (fields: LogFields, message: string) => {
    try {
      target[level]({ ...known, ...fields }, message);
    } catch {
      // A logger that throws must not end the node, and there is nowhere else to say so.
    }
  };
  return {
    debug: writer('debug'),
    info: writer('info'),
    warn: writer('warn'),
    error: writer('error'),
    child: (fields) => loggerOn(target, { ...known, ...fields }),
  };
}
