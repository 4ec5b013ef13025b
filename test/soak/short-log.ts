import type { DockerCli } from '../support/engines/docker-cli.js';

type Swarm = { Version: { Index: number }; Spec: { Raft: object } };

/** Managers hold up to `interval + kept` entries of the Raft log in memory. Until then, that looks like a leak. */
export async function keepShortLog(docker: DockerCli, interval: number, kept: number): Promise<void> {
  const { Version, Spec } = await docker.engine.json<Swarm>('GET', '/swarm');
  const Raft = { ...Spec.Raft, SnapshotInterval: interval, LogEntriesForSlowFollowers: kept };
  await docker.engine.json('POST', `/swarm/update?version=${Version.Index}`, { body: { ...Spec, Raft } });
}
