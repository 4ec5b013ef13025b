import { NETWORK_COPY_LABEL } from '../../../api/index.js';
import { networkPath, type Engine } from '../engine/engine.js';

/** The engine's copy of a swarm network. */
export interface NetworkCopy {
  readonly Id: string;
  readonly Name: string;
  readonly Driver: string;
  readonly Labels: Readonly<Record<string, string>> | null;
  readonly IPAM?: { readonly Driver?: string };
  readonly ConfigFrom?: { readonly Network?: string };
  /** Its running containers. The engine omits them in a list of networks. */
  readonly Containers?: object | null;
}

/** All labelled copies on the engine, or those of one network. */
export function copiesOf(engine: Engine, signal: AbortSignal, networkId?: string): Promise<readonly NetworkCopy[]> {
  const label = networkId === undefined ? NETWORK_COPY_LABEL : `${NETWORK_COPY_LABEL}=${networkId}`;
  return engine.labelled<NetworkCopy>('/networks', label, signal);
}

/** The ids of the containers that run in a copy. */
export async function runningIn(engine: Engine, { Id }: NetworkCopy, signal: AbortSignal): Promise<readonly string[]> {
  return Object.keys((await engine.find<NetworkCopy>(networkPath(Id), signal))?.Containers ?? {});
}

/** The ids of all its containers. One that has never run knows the copy only by its name. */
export async function containersIn(
  engine: Engine,
  { Id, Name }: NetworkCopy,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const query = { all: true, filters: JSON.stringify({ network: [Id, Name] }) };
  const listed = await engine.call<readonly { Id: string }[]>(
    { method: 'GET', path: '/containers/json', query },
    signal,
  );
  return listed.map((container) => container.Id);
}
