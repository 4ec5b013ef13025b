import { nameOf, shownNodeName, stackOf, type Network, type Service } from '../../api/index.js';
import { ignoreMissing } from '../../base/index.js';
import { backedUpBy, volumeMountsOf } from '../../features/backups/model/index.js';
import { folderOfVolume, writtenPath } from '../../features/folders/model/folder-names.js';
import { isDeclared } from '../../specs/job-kinds.js';
import { isAnonymousName } from '../../specs/kept-mounts.js';
import type { Session } from './session.js';

/** Up to this many names are looked up one by one. For more, one list is cheaper. */
const SINGLE_LOOKUPS_MAX = 16;

/** Names by id, for output. */
export type Names = ReadonlyMap<string, string>;

/** Names of these nodes. Omits nodes that no longer exist. Empty with `--no-resolve`. */
export function nodeNames(session: Session, ids: Iterable<string>): Promise<Names> {
  const { control, call } = session;
  return namesOf(session, ids, shownNodeName, {
    get: async (nodeId) => (await control.getNode({ nodeId }, call)).node,
    list: async () => (await control.listNodes({}, call)).nodes,
  });
}

/** Names of these services, like {@link nodeNames}. */
export function serviceNames(session: Session, ids: Iterable<string>): Promise<Names> {
  const { control, call } = session;
  return namesOf<Service>(session, ids, nameOf, {
    get: async (serviceId) => (await control.getService({ serviceId }, call)).service,
    list: async () => (await control.listServices({}, call)).services,
  });
}

/** Names of these networks, like {@link nodeNames}. */
export function networkNames(session: Session, ids: Iterable<string>): Promise<Names> {
  const { control, call } = session;
  return namesOf<Network>(session, ids, nameOf, {
    get: async (networkId) => (await control.getNetwork({ networkId }, call)).network,
    list: async () => (await control.listNetworks({}, call)).networks,
  });
}

/** What users call volumes: `./uploads` for a project's folder, and `shop_web:/cache` for an anonymous volume. */
export function volumeNames(services: readonly Service[]): (volume: string) => string {
  const names = new Map<string, string>();
  for (const service of services.filter((one) => isDeclared(one) && backedUpBy(one) === undefined)) {
    for (const { source, target } of volumeMountsOf(service.spec?.task)) {
      const folder = folderOfVolume(stackOf(service.spec) ?? '', source);
      if (folder !== undefined) names.set(source, writtenPath(folder.path));
      else if (isAnonymousName(source)) names.set(source, `${nameOf(service)}:${target}`);
    }
  }
  return (volume) => names.get(volume) ?? volume;
}

export async function readVolumeNames({ control, call }: Session): Promise<(volume: string) => string> {
  return volumeNames((await control.listServices({}, call)).services);
}

async function namesOf<T extends { readonly id: string }>(
  { flags }: Session,
  ids: Iterable<string>,
  name: (object: T) => string,
  source: { get(id: string): Promise<T | undefined>; list(): Promise<readonly T[]> },
): Promise<Names> {
  const wanted = [...new Set(ids)].filter((id) => id !== '');
  if (!flags.resolve || wanted.length === 0) return new Map();
  const found =
    wanted.length > SINGLE_LOOKUPS_MAX
      ? await source.list()
      : await Promise.all(wanted.map((id) => source.get(id).catch(ignoreMissing)));
  return new Map(
    found.flatMap((object) => (object === undefined || name(object) === '' ? [] : [[object.id, name(object)]])),
  );
}
