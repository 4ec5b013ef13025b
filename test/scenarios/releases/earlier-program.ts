import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { compileFunction } from 'node:vm';
import { brotliDecompressSync } from 'node:zlib';

import { ExitError, TemporaryError } from '../../../src/agent/exec/index.js';
import { SwarmError } from '../../../src/base/index.js';
import type * as ManagerCode from '../../../src/node/manager-code.js';
import type { Program } from '../../../src/sim/machine.js';
import { EARLIER_RELEASE } from '../../support/releases/commits.js';

/** Error classes that cross the border between a release's node and the simulated machine. */
const ERRORS = { SwarmError, ExitError, TemporaryError };

type Recorded = typeof ERRORS & {
  readonly Node: new (...parameters: Parameters<Program>) => ReturnType<Program>;
  readonly managerCode: typeof ManagerCode;
};

/** The previous release's node and manager. They run on the simulated clock, disk, network and executor like the current one. */
export function earlierProgram(): Program {
  const file = `testdata/releases/${EARLIER_RELEASE}/node.cjs.br`;
  const code = brotliDecompressSync(readFileSync(file)).toString();
  const recorded = {} as Recorded;
  compileFunction(code, ['exports', 'require'], { filename: file })(recorded, createRequire(import.meta.url));
  for (const name of ['SwarmError', 'ExitError', 'TemporaryError'] as const) unite(recorded[name], ERRORS[name]);
  return (options, deps) => new recorded.Node(options, { ...deps, loadManager: async () => recorded.managerCode });
}

/** Makes `instanceof` true for errors of either class. */
function unite(recorded: ErrorClass, present: ErrorClass): void {
  const isOrdinary = Function.prototype[Symbol.hasInstance];
  Object.setPrototypeOf(recorded.prototype, present.prototype);
  Object.defineProperty(recorded, Symbol.hasInstance, {
    // Subclasses inherit this method.
    value(this: unknown, error: unknown): boolean {
      return isOrdinary.call(this as ErrorClass, error) || (this === recorded && error instanceof present);
    },
  });
}

type ErrorClass = (typeof ERRORS)[keyof typeof ERRORS];
