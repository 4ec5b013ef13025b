// Labels that are also read by code below the feature that declares them.
import {
  containerLabelsOf,
  NodeSpec_Availability,
  type Node,
  type ServiceSpec,
  type Task,
  type TaskSpec,
} from '../api/index.js';
import { readJson } from '../base/index.js';

export const CRON_LABEL = 'com.swarmkit.cron';
export const CRON_OF_LABEL = 'com.swarmkit.cron.of';
export const ONE_OFF_OF_LABEL = 'com.swarmkit.one-off.of';
/** Marks a backup job that the leader keeps for a volume without one, and the runs of that job. */
export const DEFAULT_BACKUP_LABEL = 'com.swarmkit.backup.default';
export const RESTART_LABEL = 'com.swarmkit.restart';
export const WAITS_LABEL = 'com.swarmkit.waits';
export const DRAIN_LABEL = 'com.swarmkit.drain';
export const MOVE_LABEL = 'com.swarmkit.move.from';
export const MOVE_REASON_LABEL = 'com.swarmkit.move.reason';

/** The routes of a service, each as `NAME[:PORT][/PATH]`. */
export const HOST_LABEL = 'com.swarmkit.host';

/** The services of a stack that have the same value run on one node. */
export const GROUP_LABEL = 'com.swarmkit.group';
export const NETWORK_MODE_LABEL = 'com.swarmkit.network-mode';

/** The services of a stack that have the same value are the members of one replicated group. */
export const MEMBER_OF_LABEL = 'com.swarmkit.member-of';

/** A container label: the volumes that hold folders of a project, and that its node prepares. */
export const FOLDERS_LABEL = 'com.swarmkit.folders';

/** On a container: the bind mounts whose sources get an SELinux label. */
export const RELABEL_LABEL = 'com.swarmkit.relabel';

/**
 * A container label: a JSON list with the targets of secrets and configs that belong to the container's user, unless
 * that is root. Only the node knows that user, because the image may name it.
 */
export const PRIVATE_FILES_LABEL = 'com.swarmkit.private-files';

/**
 * Whether the host label has an entry. An empty value counts as no label, so that a variable in a Compose file can turn
 * the routes off.
 */
export function hasHostLabel(spec: Pick<ServiceSpec, 'annotations'> | undefined): boolean {
  return /[^\s,]/.test(spec?.annotations?.labels[HOST_LABEL] ?? '');
}

/** The targets that a container's labels list. A wrong value lists none, so its files keep the owners of the spec. */
export function listedPrivateFiles(labels: Readonly<Record<string, string>> = {}): readonly unknown[] {
  const targets = readJson(labels[PRIVATE_FILES_LABEL] ?? '[]');
  return Array.isArray(targets) ? targets : [];
}

/** Marks a service that has got the defaults with which it behaves as under Compose. */
export const DEFAULTS_LABEL = 'com.swarmkit.compose-defaults';

/** A service label: whether it keeps the anonymous volumes of its image. It also marks their mounts. */
export const DATA_KEEP_LABEL = 'com.swarmkit.data.keep';
/**
 * Marks a volume that is bound to a host directory which exists on only one node, so that a move has to copy its files.
 * If a move replaces such a volume by an ordinary one, the new volume has the directory's path as the value.
 */
export const DIRECTORY_LABEL = 'com.swarmkit.data.directory';

/** Marks the proxy's own containers. */
export const PROXY_LABEL = 'com.swarmkit.proxy';

export function isProxyTask(spec: TaskSpec | undefined): boolean {
  return containerLabelsOf(spec)[PROXY_LABEL] !== undefined;
}

/** Marks the containers of a preview. */
export const PREVIEW_LABEL = 'com.swarmkit.preview';

export function isPreviewTask(spec: TaskSpec | undefined): boolean {
  return containerLabelsOf(spec)[PREVIEW_LABEL] !== undefined;
}

/** Whether the node's tasks are moved elsewhere before it is drained. */
export function isDrainingSafely(node: Node | undefined): boolean {
  return (
    node?.spec?.availability === NodeSpec_Availability.PAUSE && node.spec.annotations?.labels[DRAIN_LABEL] !== undefined
  );
}

/** Id of the task that this one replaces; undefined if it was not created by a move. */
export function movedFrom(task: Task): string | undefined {
  return task.annotations?.labels[MOVE_LABEL];
}

/** Whether the task replaces one that was stopped because its volume changes the node. That is no restart. */
export function followsData(task: Task): boolean {
  return task.annotations?.labels[MOVE_REASON_LABEL] === 'data';
}

/** Names the losses that a change may have, for clients that have no field for them. A service does not keep it. */
export const LOSE_LABEL = 'com.swarmkit.lose';
