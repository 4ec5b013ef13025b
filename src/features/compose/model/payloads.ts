import { isDown, shownNodeName } from '../../../api/index.js';
import { listedPrivateFiles, PRIVATE_FILES_LABEL } from '../../../specs/labels.js';
import { awaitsUpgrade } from '../../../specs/node-programs.js';
import { deployedContainer, type DeployTarget } from './placement.js';
import type { Named, NamedService, Payload, PayloadUse, Project, ProjectService } from './project.js';
import type { Remarks } from './remarks.js';

/** The default mode of a secret or config in a swarm. */
const READABLE = 0o444;
const EXECUTABLE = 0o555;

/** What the owner and the group of a private file keep. Nobody can write to a secret or config. */
const PRIVATE_BITS = 0o550;

/** A mount of a secret or config. */
interface PayloadMount {
  readonly use: Omit<PayloadUse, 'mode'> & { readonly mode?: number };
  /** Whether the node gives the file to the container's user. */
  readonly isGivenToUser?: boolean;
}

/** A service's `secrets` and `configs` for the stack file, with their owners and modes, and the labels that they need. */
export function payloadMountsOf(namedService: NamedService, deployTarget: DeployTarget, remarks: Remarks) {
  const mountsOf = (kind: 'secrets' | 'configs'): readonly PayloadMount[] =>
    (namedService.service[kind] ?? []).map((written, at) =>
      mountOf(namedService, { kind, written, at }, deployTarget, remarks),
    );
  const secrets = mountsOf('secrets');
  const configs = mountsOf('configs');
  const given = [...secrets, ...configs].flatMap(({ use, isGivenToUser }) => (isGivenToUser ? targetOf(use) : []));
  const behind = deployTarget.nodes.filter((node) => awaitsUpgrade(node) && !isDown(node)).map(shownNodeName);
  if (given.length > 0 && behind.length > 0) {
    remarks.refuse(
      `services.${namedService.name}`,
      `the file of ${given.join(', ')} is private, and only upgraded nodes give it to the container's user: ` +
        `run swarmctl node upgrade for ${behind.join(', ')}, or set its uid`,
    );
  }
  return {
    secrets: secrets.map(({ use }) => use),
    configs: configs.map(({ use }) => use),
    labels: { [PRIVATE_FILES_LABEL]: given.length > 0 ? JSON.stringify(given.sort()) : undefined },
  };
}

/**
 * Compose mounts the file itself, so a private file stays private, and an executable one executable. If a private
 * file is deployed as readable for all, the service may need that, so the user must choose.
 */
function mountOf(
  namedService: NamedService,
  { kind, written, at }: { readonly kind: 'secrets' | 'configs'; readonly written: PayloadUse; readonly at: number },
  deployTarget: DeployTarget,
  remarks: Remarks,
): PayloadMount {
  const { name, service, project } = namedService;
  const { mode, ...use } = written;
  if (mode !== undefined) return { use: { ...use, mode: typeof mode === 'string' ? Number.parseInt(mode, 8) : mode } };
  const file = project[kind]?.[use.source]?.found;
  if (file === undefined) return { use };
  const deployed = deployedContainer(namedService, deployTarget);
  const earlier = deployed?.[kind].flatMap(({ target: { case: type, value } }) =>
    type === 'file' && value.name === targetOf(use) ? value : [],
  )[0];
  const shared = (file.mode & 0o100) === 0 ? READABLE : EXECUTABLE;
  const wanted = isPrivate(file.mode) ? file.mode & PRIVATE_BITS : shared;
  const isKept = earlier?.mode === READABLE || (earlier?.mode === EXECUTABLE && shared === EXECUTABLE);
  if (isKept && earlier.mode !== wanted && deployTarget.wantsNewDefaults !== true) {
    const key = `services.${name}.${kind}.${at}`;
    const remedy = 'to end that, deploy once with --new-defaults';
    if (isPrivate(wanted)) {
      const toKeep = `To keep it, write mode: 0${earlier.mode.toString(8)}`;
      remarks.refuse(key, `its file is private, but all users in the container can read it: ${remedy}. ${toKeep}`);
    } else {
      remarks.note('kept-difference', key, 'unlike its file, it is not executable', { remedy });
    }
    return { use: { ...use, mode: earlier.mode } };
  }
  if (!isPrivate(wanted)) return { use: wanted === READABLE ? use : { ...use, mode: wanted } };
  const asFile = { uid: String(file.uid), gid: String(file.gid), ...use, mode: wanted };
  if (use.uid !== undefined) return { use: asFile };
  // The ids of a laptop or of CI mean nothing on a node, and differ between checkouts. So the deployed owner stays.
  const wasGiven = listedPrivateFiles(deployed?.labels).includes(targetOf(use));
  if (earlier !== undefined && isPrivate(earlier.mode) && (wasGiven || deployTarget.isRemote === true))
    return { use: { ...asFile, uid: earlier.uid, gid: use.gid ?? earlier.gid }, isGivenToUser: wasGiven };
  if (deployTarget.isRemote !== true) return { use: asFile };
  // A container that starts as root may change to the file's owner, as with PUID. So the file's owner is the next best.
  return { use: rootReadsAll(service) ? asFile : { ...asFile, uid: '0' }, isGivenToUser: true };
}

function isPrivate(mode: number): boolean {
  return (mode & 0o004) === 0;
}

function targetOf({ source, target }: PayloadUse): string {
  return target || source;
}

/** Whether root in the container may read the private files of other users. */
function rootReadsAll({ cap_add = [], cap_drop = [] }: ProjectService): boolean {
  const hasIt = (names: readonly string[]): boolean => names.some((name) => /^(ALL|(CAP_)?DAC_OVERRIDE)$/i.test(name));
  return hasIt(cap_add) || !hasIt(cap_drop);
}

/**
 * The project's secrets or configs that a service mounts. A secret that only a build uses is left out, because it must
 * not be stored in the managers' Raft log.
 */
export function mountedPayloads(project: Project, kind: 'secrets' | 'configs'): Named<Payload> {
  const uses = Object.values(project.services).flatMap((service) => service[kind] ?? []);
  return Object.fromEntries(
    Object.entries(project[kind] ?? {}).filter(([key]) => uses.some(({ source }) => source === key)),
  );
}
