import { Code, invalid, SwarmError } from '../../base/index.js';

/** Error for a request that lacks required fields. SwarmKit says only "invalid argument". */
export function missing(...fields: readonly string[]): SwarmError {
  return invalid(`invalid argument: ${fields.join(', ')} must be given`);
}

export function unimplemented(message: string): SwarmError {
  return new SwarmError(Code.UNIMPLEMENTED, message);
}

export function alreadyExists(message: string): SwarmError {
  return new SwarmError(Code.ALREADY_EXISTS, message);
}

export function notFound(message: string): SwarmError {
  return new SwarmError(Code.NOT_FOUND, message);
}

/** The noun, in the plural unless the count is 1. */
export function counted(singular: string, count: number): string {
  return count === 1 ? singular : `${singular}s`;
}
