import { LABEL_PREFIX } from '../../../api/index.js';
import { LABELS } from '../../labels/model/list.js';
import { FOR_ADMINS } from './refusal.js';

type Labels = Readonly<Record<string, string>>;

/** Docker marks the network `host`, the ingress network and the containers of tasks with such labels. */
const SYSTEM_PREFIX = 'com.docker.swarm.';

/** Why the role deploy may not write these labels, or undefined. */
export function labelProblem(labels: Labels, stored: Labels = {}): string | undefined {
  for (const [label, value] of Object.entries(labels)) {
    const plain = label.trim().toLowerCase();
    const { deploy } = LABELS.get(label) ?? {};
    if (deploy === 'admin' || plain.startsWith(SYSTEM_PREFIX)) return `${label} is ${FOR_ADMINS}`;
    if (!plain.startsWith(LABEL_PREFIX) || deploy === 'free' || deploy === 'checked') continue;
    if (deploy === undefined) return `${label} is not a label that the role may set; check its spelling`;
    if (value !== stored[label]) return `only managers set ${label}; leave it out`;
  }
  return undefined;
}
