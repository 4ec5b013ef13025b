import type { Takeover } from '../../../api/index.js';
import { Code, isSwarmError, MINUTE_MS, refusal, sleep, SwarmError } from '../../../base/index.js';
import { withRetries, type Connection, type Report } from '../../connection.js';
import { HiddenValues } from '../../deployments/client/hidden-values.js';
import { unlessUnknown } from '../../leader-abilities.js';
import { isUnderWay } from '../model/takeovers.js';

const POLL_MS = 250;

/** How long the command waits while the node fails to remove or start Compose's containers. */
const TROUBLE_MS_MAX = MINUTE_MS;

/**
 * Reads the record of the stack's last takeover of a Compose project. Undefined if there is none, if the leader runs
 * stock Docker and so does not know the call, or if the user is not an admin.
 */
export async function readTakeover(connection: Connection, stack: string): Promise<Takeover | undefined> {
  const { adoptions, call } = connection;
  const answer = await withRetries(connection, () => adoptions.getTakeover({ stack }, call)).catch((error: unknown) =>
    isSwarmError(error, Code.PERMISSION_DENIED) ? undefined : unlessUnknown(error),
  );
  return answer?.takeover;
}

/**
 * Polls the record of the stack's takeover, and passes each result to `report`. Returns the record when the takeover
 * has ended, or when one of its steps has kept failing for a minute.
 */
export async function followTakeover(
  connection: Connection,
  stack: string,
  report: Report<Takeover>,
): Promise<Takeover> {
  const { clock, signal, adoptions, call } = connection;
  const hideValues = withoutValues(connection, stack);
  for (let lastWithoutTroubleMs = clock.monotonicMs(); ; await sleep(clock, POLL_MS, signal)) {
    const { takeover: read } = await withRetries(connection, () => adoptions.getTakeover({ stack }, call));
    if (read === undefined) throw refusal(`the leader knows no adoption by ${stack}`);
    const takeover = await hideValues(read);
    await report(takeover);
    if (takeover.trouble === '') lastWithoutTroubleMs = clock.monotonicMs();
    if (!isUnderWay(takeover) || clock.monotonicMs() - lastWithoutTroubleMs >= TROUBLE_MS_MAX) return takeover;
    if (connection.timeLimit.leftMs === 0)
      throw new SwarmError(Code.DEADLINE_EXCEEDED, `gave up waiting for the adoption by ${stack}`);
  }
}

/**
 * Returns a function that hides the values of the stack's variables in the texts of a takeover's record. The values are
 * read from the services as soon as those exist, because a failed takeover removes its services.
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
