import {
  create,
  masked,
  RootCASchema,
  textMask,
  type Annotations,
  type Cluster,
  type MaskRules,
  type Node,
  type Service,
  type Task,
} from '../../../api/index.js';
import { wantedRoot } from '../../../ca/index.js';
import type { Objects, Store } from '../../../store/index.js';

/** Masks labels too: proxies read their settings from the labels of services, such as `basicauth.users`. */
const RULES: MaskRules = {
  'docker.swarmkit.v1.Annotations': (annotations: Annotations) => ({
    ...annotations,
    labels: masked(annotations.labels),
  }),
};

/**
 * Caches the masked form of each stored object. Masking is the slowest part of a list, and most objects do not change.
 */
const MASKED = new WeakMap<object, object>();

/** A node as users see it. Its certificates stay, because they are public. */
export function hiddenNode(node: Node): Node {
  const { spec, description } = node;
  return {
    ...node,
    spec: masked(spec),
    attachments: masked(node.attachments),
    description: description && { ...description, engine: masked(description.engine) },
  };
}

export function hiddenService(service: Service): Service {
  const { updateStatus: status, spec } = service;
  if (status === undefined) return masked(service, RULES);
  const mask = textMask(service, spec?.task);
  const { message, wait } = status;
  const note = wait && { ...wait, sentence: mask(wait.sentence), service: mask(wait.service), text: mask(wait.text) };
  return { ...masked(service, RULES), updateStatus: { ...status, message: mask(message), wait: note } };
}

export function hiddenTask(task: Task): Task {
  const { status } = task;
  if (status === undefined || status.err === '') return masked(task);
  return { ...masked(task), status: { ...status, err: textMask(task, task.spec)(status.err) } };
}

export function hiddenCluster(cluster: Cluster): Cluster {
  const { rootCa } = cluster;
  const rootRotation = rootCa?.rootRotation && { ...masked(rootCa.rootRotation), caCert: wantedRoot(rootCa) };
  return { ...masked(cluster), rootCa: rootCa && create(RootCASchema, { caCert: rootCa.caCert, rootRotation }) };
}

/** A task's error. It can differ from the stored one at the same version, because lists add what the task waits for. */
function errorOf(object: Service | Task): string | undefined {
  return 'status' in object ? object.status?.err : undefined;
}

export function hiddenOnce<T extends 'service' | 'task'>(
  store: Pick<Store, 'view'>,
  table: T,
  object: Objects[T],
  hide: (object: Objects[T]) => Objects[T],
): Objects[T] {
  const stored = store.view((tx) => tx.get(table, object.id));
  if (stored === undefined || stored.meta?.version?.index !== object.meta?.version?.index) return hide(object);
  if (errorOf(stored) !== errorOf(object)) return hide(object);
  if (!MASKED.has(stored)) MASKED.set(stored, hide(stored));
  return MASKED.get(stored) as Objects[T];
}
