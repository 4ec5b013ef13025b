import type { Takeover } from '../../../api/index.js';
import { Code, isSwarmError, MINUTE_MS, refusal, sleep, SwarmError } from '../../../base/index.js';
import { withRetries, type Connection, type Report } from '../../connection.js';
import { HiddenValues } from '../../deployments/client/hidden-values.js';
import { unlessUnknown } from '../../leader-abilities.js';
import { isUnderWay } from '../model/takeovers.js';

const POLL_MS = 250;

/** How long the command waits while the node fails to remove or start Compose's containers. */
const TROUBLE_MS_MAX = MINUTE_MS;

/** The last takeover of the stack. Undefined also under a stock or older leader, and for users who are no admins. */
export async function readTakeover(connection: Connection, stack: string): Promise<Takeover | undefined> {
  const { adoptions, call } = connection;
  const answer = await withRetries(connection, () => adoptions.getTakeover({ stack }, call)).catch((error: unknown) =>
    isSwarmError(error, Code.PERMISSION_DENIED) ? undefined : unlessUnknown(error),
  );
  return answer?.takeover;
}

/** Reports the record after each check, and returns it when the takeover has ended or is stuck. */
export async function followTakeover(
  connection: Connection,
  stack: string,
  report: Report<Takeover>,
): Promise<Takeover> {
  const { clock, signal, adoptions, call } = connection;
  const hideValues = withoutValues(connection, stack);
  for (let lastWithoutTroubleMs = clock.monotonicMs(); ; await sleep(clock, POLL_MS, signal)) {
    const { takeover: read } = await withRetries(connection, () => adoptions.getTakeover({ stack }, call));
    if (read === undefined) throw refusal(`the leader knows no takeover by ${stack}`);
    const takeover = await hideValues(read);
    await report(takeover);
    if (takeover.trouble === '') lastWithoutTroubleMs = clock.monotonicMs();
    if (!isUnderWay(takeover) || clock.monotonicMs() - lastWithoutTroubleMs >= TROUBLE_MS_MAX) return takeover;
    if (connection.timeLimit.leftMs === 0)
      throw new SwarmError(Code.DEADLINE_EXCEEDED, `gave up waiting for the takeover by ${stack}`);
  }
}

/**
 * Returns a function that masks the values of variables in a takeover's record. A failed takeover removes its services,
 * so their values are read as soon as they exist.
 */
function withoutValues(connection: Connection, stack: string): (takeover: Takeover) => Promise<Takeover> {
  const hidden = new HiddenValues(stack);
  let knownServices = -1;
  let mask = (text: string): string => text;
  return async (takeover) => {
    const { reason, logs, deployment } = takeover;
    const services = deployment?.services.length ?? 0;
    if (services !== knownServices) mask = await hidden.maskOfStack(connection);
    knownServices = services;
    return {
      ...takeover,
      reason: mask(reason),
      logs: logs.map((log) => ({ ...log, lastLines: log.lastLines.map(mask) })),
      deployment: deployment && (await hidden.deployment(connection, deployment)),
    };
  };
}
