import { argv, commandLine, refusal } from '../base/index.js';

/** A container as the engine lists it. */
export interface ListedContainer {
  readonly Id: string;
  readonly HostConfig?: { readonly NetworkMode?: string };
  readonly NetworkSettings?: { readonly Networks?: object | null };
}

/** What releases up to 0.5.0 named the engine's copy of an overlay network. */
const MACVLAN_COPY = /^swarm[-_][a-z\d]{25}$/;

/** Throws if the engine has containers of those releases, which today's networks cannot serve. */
export function refuseMacvlanContainers(containers: readonly ListedContainer[], engineAddr: string): void {
  const ids = containers
    .filter(({ HostConfig, NetworkSettings }) =>
      [HostConfig?.NetworkMode ?? '', ...Object.keys(NetworkSettings?.Networks ?? {})].some((name) =>
        MACVLAN_COPY.test(name),
      ),
    )
    .map(({ Id }) => Id.slice(0, 12));
  if (ids.length === 0) return;
  const removal = commandLine(argv`docker -H ${engineAddr} rm --force ${ids}`);
  throw refusal(
    `this machine has containers in the networks of release 0.5.0 or earlier: remove them, which keeps their volumes, and reboot: ${removal}`,
  );
}
