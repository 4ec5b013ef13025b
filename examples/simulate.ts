// How long is a service short of replicas when a machine loses its power? Real managers and agents answer, in one
// process and on virtual time: the same every time for the same seed.
//
//   npm install ./swarmkit-ts-*.tgz && node simulate.ts      (Node.js 24; "npm pack" in a checkout makes the tarball)
import { by, create, ServiceSpecSchema, SimCluster, TaskState, taskState } from 'swarmkit-ts/simulation';

const REPLICAS = 6;
const CALL = { signal: new AbortController().signal };

const cluster = new SimCluster({ seed: Number(process.argv[2] ?? 1), script: () => ({ startMs: 800 }) });
const { life } = cluster.addManager();
await cluster.wait(life?.node.ready ?? Promise.reject(new Error('the manager does not run')));
const workers = [cluster.addWorker(), cluster.addWorker(), cluster.addWorker()];
await cluster.until(
  () => workers.every(({ life: own }) => own?.node.view().agentReady),
  10_000,
  'all workers have joined',
);

const spec = create(ServiceSpecSchema, {
  annotations: { name: 'web' },
  task: { runtime: { case: 'container', value: { image: 'web' } } },
  mode: { case: 'replicated', value: { replicas: BigInt(REPLICAS) } },
});
await cluster.wait(cluster.control().createService({ spec }, CALL));
await cluster.until(() => running().length === REPLICAS, 60_000, 'all replicas run');
print('all replicas run');

const lost = workers.find(({ nodeId }) => running().includes(nodeId));
if (lost === undefined) throw new Error('no worker has a replica');
cluster.crash(lost, 'machine');
print(`${lost.name} loses its power`);
await cluster.until(
  () => running().length === REPLICAS && !running().includes(lost.nodeId),
  60_000,
  'replacements run',
);
print('all replicas run on other machines');

/** Nodes of the replicas that are meant to run and do, as the manager knows it. */
function running(): readonly string[] {
  return cluster
    .view((tx) => tx.find('task', by.all()))
    .filter((task) => taskState(task) === TaskState.RUNNING && task.desiredState === TaskState.RUNNING)
    .map(({ nodeId }) => nodeId);
}

function print(text: string): void {
  process.stdout.write(`${(cluster.clock.monotonicMs() / 1000).toFixed(1).padStart(5)} s  ${text}\n`);
}
