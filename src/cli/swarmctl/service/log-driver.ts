import { create, DriverSchema, type Driver } from '../../../api/index.js';
import { UsageError } from '../usage-error.js';
import { parseOptions } from '../values/pairs.js';

/** The log driver in the flags; undefined if there is none. */
export function logDriverOf(flags: {
  readonly logDriver?: string;
  readonly logOpt?: readonly string[];
}): Driver | undefined {
  if (flags.logDriver === undefined) {
    if (flags.logOpt !== undefined) throw new UsageError('--log-opt: needs --log-driver');
    return undefined;
  }
  return create(DriverSchema, { name: flags.logDriver, options: parseOptions('--log-opt', flags.logOpt ?? []) });
}
