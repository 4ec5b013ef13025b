import { Code, errorText, isSwarmError, orAborted, SwarmError } from '../../base/index.js';
import type { Engine, EnginePart } from '../model/index.js';

/** The results of one call to several engines. */
export interface EngineResults<T> {
  readonly done: readonly { readonly engine: Engine; readonly value: T }[];
  readonly failed: readonly { readonly engine: Engine; readonly error: unknown }[];
}

/** Calls all engines in parallel and waits for all results. */
export async function onAll<T>(
  engines: readonly Engine[],
  signal: AbortSignal,
  call: (engine: Engine) => Promise<T>,
): Promise<EngineResults<T>> {
  const done: { readonly engine: Engine; readonly value: T }[] = [];
  const failed: { readonly engine: Engine; readonly error: unknown }[] = [];
  await Promise.all(
    engines.map(async (engine) => {
      try {
        done.push({ engine, value: await orAborted(call(engine), signal) });
      } catch (error) {
        signal.throwIfAborted();
        failed.push({ engine, error });
      }
    }),
  );
  return { done, failed };
}

/**
 * Throws the refusals, each with the name of its engine. Unreachable engines are reported only if no engine succeeded.
 */
export function throwRefusals<T>({ done, failed }: EngineResults<T>): void {
  const refused = failed.filter(({ error }) => !isUnreachable(error));
  const [first] = refused.length > 0 ? refused : done.length > 0 ? [] : failed;
  if (first === undefined) return;
  const told = refused.length > 0 ? refused : failed;
  const text = told.map(({ engine, error }) => `${nameOf(engine)}: ${errorText(error)}`).join('\n');
  throw new SwarmError(isSwarmError(first.error) ? first.error.code : Code.UNKNOWN, text, { cause: first.error });
}

/** Whether the engine was unreachable or did not respond. */
export function isUnreachable(error: unknown): boolean {
  return isSwarmError(error, Code.UNAVAILABLE) || isSwarmError(error, Code.DEADLINE_EXCEEDED);
}

/** Refreshes the engines. If one fails, its next periodic refresh makes up for it. */
export async function refreshAll(engines: readonly Engine[], part: EnginePart): Promise<void> {
  await Promise.allSettled(engines.map((engine) => engine.refresh(part)));
}

export function healthyOf(engines: readonly Engine[]): readonly Engine[] {
  return engines.filter(({ view }) => view.state === 'healthy');
}

export function noHealthyNode(): SwarmError {
  return new SwarmError(Code.UNAVAILABLE, 'No healthy node available in the cluster');
}

/** The engine's name, or its address while the name is unknown. */
export function nameOf({ view }: Engine): string {
  return view.name === '' ? view.addr : view.name;
}
