// A program for bundlers. CommonJS has no await at the top level.
import { inProcessExecutor, startNode } from 'swarmkit-ts/node';

async function main(stateDir: string): Promise<void> {
  const node = await startNode({ stateDir });
  console.log((await node.client.nodes.get(node.id)).description?.engine?.engineVersion);
  await node.close();
  await (await startNode({ stateDir, executor: inProcessExecutor(async () => undefined) })).close();
  await startNode({ stateDir, executor: 'docker' }).catch((error: unknown) => console.log(String(error)));
}

void main(process.argv[2] ?? '');
