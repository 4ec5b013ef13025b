import { wrongLabel, type ContainerSpec } from '../../../api/index.js';
import { isObject, readJson } from '../../../base/index.js';
import { POST_START_LABEL } from './labels.js';

/** The variable that holds the hooks. They may contain passwords, and every role can read labels. */
const VARIABLE = 'SWARM_POST_START';

const PRIVILEGED = 'privileged';

type Texts = Readonly<Record<string, string>>;

/** A command that runs in a container after its start. The fields are those of a Compose file. */
export interface Hook {
  readonly command: readonly string[];
  readonly user?: string;
  readonly privileged?: boolean;
  readonly working_dir?: string;
  readonly environment?: Readonly<Record<string, string | null>>;
}

const FIELDS = new Map<string, (value: unknown) => boolean>([
  ['command', (value) => Array.isArray(value) && value.length > 0 && value.every(isText)],
  ['user', isText],
  ['privileged', (value) => typeof value === 'boolean'],
  ['working_dir', isText],
  ['environment', (value) => isObject(value) && Object.values(value).every((one) => one === null || isText(one))],
]);

export const HOOK_KEYS = [...FIELDS.keys()];

/** The label and the variable with which a container gets these hooks. */
export function hookSettings(hooks: readonly Hook[]): { readonly labels: Texts; readonly environment: Texts } {
  if (hooks.length === 0) return { labels: {}, environment: {} };
  return {
    labels: { [POST_START_LABEL]: hooks.some(({ privileged }) => privileged === true) ? PRIVILEGED : 'true' },
    // Two braces in a variable would begin a template.
    environment: { [VARIABLE]: JSON.stringify(hooks).replaceAll(/(?<=\{)\{/g, String.raw`\u007b`) },
  };
}

/** Whether hooks may be privileged. Only the label counts, because a template can change the variable on the node. */
export function allowsPrivilegedHooks(labels: Texts): boolean {
  return labels[POST_START_LABEL] === PRIVILEGED;
}

/** @throws SwarmError InvalidArgument if the label or the variable is wrong. It never quotes the variable. */
export function hooksOf(container: Pick<ContainerSpec, 'labels' | 'env'> | undefined): readonly Hook[] {
  const value = container?.labels[POST_START_LABEL];
  if (container === undefined || value === undefined) return [];
  const wrong = (problem: string): Error => wrongLabel(POST_START_LABEL, value, problem, '');
  if (value !== 'true' && value !== PRIVILEGED) throw wrong(`must be true or ${PRIVILEGED}`);
  const hooks = readJson(container.env.findLast(isHookVariable)?.slice(VARIABLE.length + 1) ?? '');
  if (!Array.isArray(hooks) || !hooks.every(isHook)) {
    throw wrong(
      `the variable ${VARIABLE} must be a JSON list such as [{"command":["touch","/ready"]}], with no other keys than ${HOOK_KEYS.join(', ')}`,
    );
  }
  if (value !== PRIVILEGED && hooks.some(({ privileged }) => privileged === true))
    throw wrong(`must be ${PRIVILEGED}, because a hook is`);
  return hooks;
}

export function isHookVariable(entry: string): boolean {
  return entry.startsWith(`${VARIABLE}=`);
}

function isHook(value: unknown): value is Hook {
  return isObject(value) && 'command' in value && Object.entries(value).every(([key, one]) => FIELDS.get(key)?.(one));
}

function isText(value: unknown): boolean {
  return typeof value === 'string';
}
