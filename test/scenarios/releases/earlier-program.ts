import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { compileFunction } from 'node:vm';
import { brotliDecompressSync } from 'node:zlib';

import { ExitError, TemporaryError, type Executor, type LocalVolumes } from '../../../src/agent/exec/index.js';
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
  const loadManager = async () => recorded.managerCode;
  return (options, deps) => new recorded.Node(options, { ...deps, executor: withArchives(deps.executor), loadManager });
}

/** That release has a copy process of its own, which is not simulated. So its moves copy archives. */
function withArchives(executor: Executor): Executor {
  const volumes = executor.localVolumes;
  if (volumes === undefined) return executor;
  const measure: LocalVolumes['measure'] = async (name, signal) => ({
    ...(await volumes.measure(name, signal)),
    canCopyLive: false,
  });
  return overriding(executor, { localVolumes: overriding(volumes, { measure }) });
}

/** Unlike a copy, the result shares the object's state and private fields. */
function overriding<T extends object>(object: T, own: Partial<T>): T {
  return new Proxy(object, {
    get(target, key) {
      const value: unknown = Reflect.get(key in own ? own : target, key);
      return typeof value === 'function' ? (value.bind(target) as unknown) : value;
    },
  });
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
