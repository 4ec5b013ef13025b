import { NAMESPACE_LABEL, type Annotations, type Service } from '../../api/index.js';
import { by, type ObjectEvent, type ReadTransaction } from '../../store/index.js';

/**
 * Remembers when users last changed a service or its stack, so that nothing happens automatically in the middle of a
 * deployment. A new leader treats everything as just changed.
 */
export class Quiet {
  readonly #changedMs = new Map<string, number>();
  #forgetAtMs = 0;

  constructor(
    private readonly startMs: number,
    private readonly settleMs: number,
  ) {}

  observe(event: ObjectEvent, monotonicMs: number): void {
    if (event.table !== 'service' && event.table !== 'secret' && event.table !== 'config') return;
    if (event.kind === 'update' && event.object.spec === event.oldObject.spec) return;
    for (const key of keysOf(event.object.id, event.object.spec?.annotations)) this.#changedMs.set(key, monotonicMs);
    if (monotonicMs >= this.#forgetAtMs) this.#forgetSettled(monotonicMs);
  }

  /** Not with each change: a loop over a `Map` also passes the places of all that was deleted lately. */
  #forgetSettled(monotonicMs: number): void {
    for (const [key, changedMs] of this.#changedMs) {
      if (changedMs + this.settleMs <= monotonicMs) this.#changedMs.delete(key);
    }
    this.#forgetAtMs = monotonicMs + this.settleMs;
  }

  /** When the object will have been left unchanged for long enough. */
  untilMs(id: string, annotations: Annotations | undefined): number {
    const times = keysOf(id, annotations).map((key) => this.#changedMs.get(key) ?? this.startMs);
    return Math.max(...times) + this.settleMs;
  }

  untilStackMs(stack: string): number {
    return (this.#changedMs.get(stackKey(stack)) ?? this.startMs) + this.settleMs;
  }
}

function stackKey(stack: string): string {
  return `stack ${stack}`;
}

function keysOf(id: string, annotations: Annotations | undefined): readonly string[] {
  const namespace = annotations?.labels[NAMESPACE_LABEL];
  return namespace === undefined ? [id] : [id, stackKey(namespace)];
}

export function servicesOfStack(tx: ReadTransaction, namespace: string): readonly Service[] {
  return tx.find('service', by.all()).filter(({ spec }) => spec?.annotations?.labels[NAMESPACE_LABEL] === namespace);
}
