import { containerLabelsOf, type Node, type TaskSpec } from '../api/index.js';
import { cachedIfFrozen } from '../base/index.js';
import { rightsOf } from '../features/devices/model/index.js';
import { allowsPrivilegedHooks, POST_START_LABEL } from '../features/hooks/model/index.js';
import { needsClientIp, privatePortsOf } from '../features/ports/model/index.js';
import {
  CONTAINERS_ABILITY,
  deviceAbility,
  GPUS_ABILITY,
  hasAbility,
  HOOKS_ABILITY,
  PRIVILEGED_ABILITY,
  SWARMD_ABILITY,
} from './abilities.js';
import { networkModeOf } from './groups.js';
import { FOLDERS_LABEL, isPreviewTask, isProxyTask } from './labels.js';
import { runsSwarmd } from './node-programs.js';

/** An ability that a task needs of its node. */
export interface Need {
  readonly ability: string;
  /** Follows the name of a node without it, such as `does not allow GPUs`. */
  readonly lack: string;
  /** What helps on a node that runs swarmd and containers. */
  readonly remedy: string;
}

/** Each finds needs in the labels of a container. None throws. */
const NEEDS: readonly ((spec: TaskSpec) => readonly Need[])[] = [
  portNeeds,
  rightsNeeds,
  pidNeeds,
  hookNeeds,
  networkModeNeeds,
  folderNeeds,
  proxyNeeds,
  previewNeeds,
];

const NONE: readonly Need[] = [];

const ofSpec = cachedIfFrozen((spec: TaskSpec) =>
  Object.keys(containerLabelsOf(spec)).length === 0 ? NONE : NEEDS.flatMap((find) => find(spec)),
);

export function needsOf(spec: TaskSpec | undefined): readonly Need[] {
  return spec === undefined ? NONE : ofSpec(spec);
}

export function meetsNeeds(needs: readonly Need[], node: Node): boolean {
  return needs.every(({ ability }) => hasAbility(node, ability));
}

/** What the node lacks and what to do, to follow its name. Empty if it lacks nothing. */
export function lackWords(needs: readonly Need[], node: Pick<Node, 'description'>): string {
  const unmet = needs.filter(({ ability }) => !hasAbility(node, ability));
  if (unmet.length === 0) return '';
  const lacks = unmet.map(({ lack }) => lack).join(' and ');
  if (!runsSwarmd(node)) return `${lacks}: it runs stock Docker`;
  if (!hasAbility(node, CONTAINERS_ABILITY)) return `${lacks}: it runs processes; start swarmd with --executor docker`;
  return unmet.map(({ lack, remedy }) => `${lack}: ${remedy}`).join('; ');
}

/** The needs that the flags of a node decide about. */
export function rightsNeeds(spec: TaskSpec | undefined): readonly Need[] {
  const { devices, gpus, privileged, hasHostPid } = rightsOf(spec);
  const need = (ability: string, what: string, flag: string): Need => ({
    ability,
    lack: `does not allow ${what}`,
    remedy: `start swarmd with ${flag}`,
  });
  return [
    ...devices.map(({ hostPath }) =>
      need(deviceAbility(hostPath), hostPath, `--allow-device ${hostPath}, and check that the device exists`),
    ),
    ...(gpus === 0 ? [] : [need(GPUS_ABILITY, 'GPUs', '--allow-gpus, and check that nvidia-smi -L lists a GPU')]),
    ...(privileged || hasHostPid || allowsPrivilegedHooks(containerLabelsOf(spec))
      ? [need(PRIVILEGED_ABILITY, 'privileged tasks', '--allow-privileged')]
      : []),
  ];
}

function needsSwarmd(lack: string): Need {
  return { ability: SWARMD_ABILITY, lack, remedy: 'upgrade swarmd' };
}

function pidNeeds(spec: TaskSpec): readonly Need[] {
  if (!rightsOf(spec).hasHostPid) return NONE;
  return [needsSwarmd('does not support pid: host')];
}

function hookNeeds(spec: TaskSpec): readonly Need[] {
  if (containerLabelsOf(spec)[POST_START_LABEL] === undefined) return NONE;
  return [
    { ability: HOOKS_ABILITY, lack: 'does not support post_start hooks', remedy: 'upgrade swarmd' },
    { ability: CONTAINERS_ABILITY, lack: 'has no containers for hooks', remedy: 'start swarmd with --executor docker' },
  ];
}

function networkModeNeeds(spec: TaskSpec): readonly Need[] {
  if (networkModeOf(spec) === undefined) return NONE;
  return [
    needsSwarmd('does not support network modes'),
    { ability: CONTAINERS_ABILITY, lack: 'runs no containers', remedy: 'start swarmd with --executor docker' },
  ];
}

function folderNeeds(spec: TaskSpec): readonly Need[] {
  if (containerLabelsOf(spec)[FOLDERS_LABEL] === undefined) return NONE;
  return [needsSwarmd("cannot keep a project's folders")];
}

function proxyNeeds(spec: TaskSpec): readonly Need[] {
  return isProxyTask(spec) ? [needsSwarmd('cannot run the proxy')] : NONE;
}

function previewNeeds(spec: TaskSpec): readonly Need[] {
  if (!isPreviewTask(spec)) return NONE;
  return [needsSwarmd('cannot isolate a preview')];
}

function portNeeds(spec: TaskSpec): readonly Need[] {
  return [
    ...(privatePortsOf(spec).length > 0 ? ['cannot publish a port on one address'] : []),
    ...(needsClientIp(spec) ? ['cannot keep the addresses of clients'] : []),
  ].map((lack) => ({ ability: CONTAINERS_ABILITY, lack, remedy: 'start swarmd with --executor docker' }));
}
