import { Code, SwarmError, type Remedy } from '../base/index.js';

/** A change of the machine has failed, and the machine knows what the user can do about it. */
export class MachineError extends SwarmError {
  constructor(
    message: string,
    readonly advice: Remedy,
    cause: unknown,
  ) {
    super(Code.INTERNAL, message, { cause });
  }
}
