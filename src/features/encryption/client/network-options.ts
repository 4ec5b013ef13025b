import {
  stockLeaderRefusal,
  onLatest,
  type Cluster,
  type IngressChange,
  type NetworkOptionsChange,
} from '../../../api/index.js';
import { backOffMs, sleep } from '../../../base/index.js';
import { ArgumentError, readCluster, type Connection, type Report } from '../../connection.js';
import { networkOptionsProblem } from '../model/index.js';

/** The wait for tasks that are stopping: about a minute in all. */
const RETRY = { factorMs: 500, maxMs: 8_000 };
const RETRIES_MAX = 10;

interface Result {
  readonly cluster: Cluster;
  readonly ingress: IngressChange;
}

export type NetworkOptionsEvent =
  | { readonly kind: 'ingress in use'; readonly ingress: IngressChange }
  | ({ readonly kind: 'options changed'; readonly change: NetworkOptionsChange } & Result);

/** Changes the options that new overlay networks get, and those of ingress unless it is in use. It can be repeated. */
export async function changeNetworkOptions(
  connection: Connection,
  change: NetworkOptionsChange,
  report: Report<NetworkOptionsEvent>,
): Promise<Cluster> {
  const problem = networkOptionsProblem(change);
  if (problem !== undefined) throw new ArgumentError(problem);
  let result = await request(connection, change);
  for (let retries = 1; retries <= RETRIES_MAX && awaitsTasks(result.ingress); retries++) {
    if (retries === 1) await report({ kind: 'ingress in use', ingress: result.ingress });
    await sleep(connection.clock, backOffMs(retries, RETRY), connection.signal);
    result = await request(connection, change);
  }
  await report({ kind: 'options changed', change, ...result });
  return result.cluster;
}

async function request(connection: Connection, networkOptions: NetworkOptionsChange): Promise<Result> {
  const { control, call } = connection;
  const { cluster, ingress } = await onLatest(
    () => readCluster(connection),
    ({ id, meta, spec }) =>
      control.updateCluster({ clusterId: id, clusterVersion: meta?.version, spec, networkOptions }, call),
  );
  if (cluster !== undefined && ingress !== undefined) return { cluster, ingress };
  throw stockLeaderRefusal('give networks default options');
}

function awaitsTasks({ services, tasks }: IngressChange): boolean {
  return services.length === 0 && tasks > 0;
}
