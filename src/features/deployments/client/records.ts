import type { Deployment } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { withRetries, type Connection } from '../../connection.js';
import { DEPLOYMENT_KIND, deploymentResourceName, deploymentsIn } from '../../stacks/model/index.js';

/** Reads the record of a deployment as it is now. */
export type ReadDeployment = (connection: Connection, deployment: Deployment) => Promise<Deployment>;

/** Reads the record from the swarm's store. Throws if the stack has been removed. */
export const readRecord: ReadDeployment = async (connection, { stack, number }) => {
  const [found] = await readRecords(connection, { names: [deploymentResourceName(stack, number)] });
  if (found === undefined) throw new SwarmError(Code.NOT_FOUND, `stack ${stack} was removed meanwhile`);
  return found;
};

/** Reads the deployment records of a stack, oldest first. */
export async function readDeployments(connection: Connection, stack: string): Promise<readonly Deployment[]> {
  const found = await readRecords(connection, { namePrefixes: [deploymentResourceName(stack, '')] });
  return found.filter((deployment) => deployment.stack === stack);
}

async function readRecords(connection: Connection, filters: object): Promise<readonly Deployment[]> {
  const request = { filters: { ...filters, kind: DEPLOYMENT_KIND } };
  return deploymentsIn(
    (await withRetries(connection, () => connection.control.listResources(request, connection.call))).resources,
  );
}
