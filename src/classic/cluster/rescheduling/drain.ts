import { Code, errorText, SwarmError } from '../../../base/index.js';
import type { ContainerRecord, Engines } from '../../model/index.js';
import type { Inventory } from '../look-up/inventory.js';
import type { At, Drained } from '../types.js';
import { decide, isMovable } from './decide.js';
import type { Mover } from './mover.js';

/**
 * Takes an engine out of service, so that it gets no new containers, and moves its containers elsewhere if their policy
 * allows it. Containers that cannot move keep running.
 */
export async function drain(
  name: string,
  deps: { readonly engines: Engines; readonly inventory: Inventory; readonly mover: Mover },
  signal: AbortSignal,
): Promise<Drained> {
  const { engines, inventory, mover } = deps;
  await engines.setInService(name, false);
  const engine = engines.active.find(({ view }) => view.name === name || view.addr === name);
  if (engine?.view.state !== 'healthy') {
    throw new SwarmError(
      Code.UNAVAILABLE,
      `node ${name} cannot be reached: its containers are rescheduled as those of a failed node`,
    );
  }
  await engine.completeNew();
  const moved: string[] = [];
  const stayed: { readonly name: string; readonly reason: string }[] = [];
  for (const it of engine.view.containers.values()) {
    if (isMovable(it) || inventory.isObsolete({ engine, it })) continue;
    stayed.push({ name: nameOf({ engine, it }), reason: 'its reschedule policy is not on-node-failure' });
  }
  for (const action of decide(engine, 'drained', inventory, new Set())) {
    if (action.kind === 'stay') stayed.push({ name: nameOf(action.container), reason: action.reason });
    if (action.kind !== 'move') continue;
    const names = action.containers.map(nameOf);
    try {
      await mover.move(action.containers, signal);
      moved.push(...names);
    } catch (error) {
      signal.throwIfAborted();
      stayed.push(...names.map((one) => ({ name: one, reason: errorText(error) })));
    }
  }
  return { moved, stayed };
}

function nameOf({ it }: At<ContainerRecord>): string {
  return it.names[0]?.slice(1) ?? it.id;
}
