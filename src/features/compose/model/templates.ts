import { ESCAPED_BRACES, withEscapedBraces } from '../../../specs/template-braces.js';
import { deployedContainer, type DeployTarget } from './placement.js';
import { mapValues, type Named, type NamedService } from './project.js';
import type { Remarks } from './remarks.js';

/** Matches `{{`, or its escaped form `{{"{{"}}`, which is a template that yields two braces. */
const BRACES = /\{\{(?:"\{\{"\}\})?/g;

/** Matches the text after `{{` if it names a field that the swarm fills in, as in `{{.Task.Slot}}`. */
const SWARM_FIELD = /^[^{}]*\.(Service\.(ID|Name|Labels)|Node\.(ID|Hostname|Platform)|Task\.(ID|Name|Slot))\b/;

/** Like {@link SWARM_FIELD}, but accepts any field of `.Service`, `.Node` or `.Task`, to find mistyped templates. */
const ANY_FIELD = /^[^{}]*\.(Service|Node|Task)\./;

/**
 * Returns a service's `environment` for the stack file, with braces escaped where needed. A swarm treats every `{{` in
 * a variable as a template, and Compose does not. Templates that name a field of the swarm, such as `{{.Task.Slot}}`,
 * are left for the swarm to fill in, unless they come from a stored variable. All other braces are escaped, so that
 * they reach the container as they are.
 */
export function environmentOf(
  namedService: NamedService,
  deployTarget: DeployTarget,
  remarks: Remarks,
): Named<string | null> {
  const { name: service, service: written } = namedService;
  const deployed = deployedContainer(namedService, deployTarget)?.env ?? [];
  return mapValues(written.environment, (value, name) => {
    if (value === null || !value.includes('{{')) return value;
    const key = `services.${service}.environment.${name}`;
    const { text, isFilled, isDoubtful } = escaped(value, written['x-#stored']?.[name] ?? value);
    if (deployed.includes(`${name}=${text}`)) return text;
    const remedy = `to keep the braces, write ${ESCAPED_BRACES} for {{, or store the variable`;
    if (isFilled) remarks.note('template', key, 'the swarm fills in its template', { remedy });
    else if (isDoubtful) remarks.note('template', key, 'its template names no field of the swarm, and stays as it is');
    return text;
  });
}

/**
 * Escapes all braces that start no template of the swarm. `isFilled` says that a template remains, and `isDoubtful`
 * that escaped braces look like a mistyped template.
 * @param marked the value with another character for each `{` that comes from a stored variable.
 */
function escaped(value: string, marked: string) {
  let isFilled = false;
  let isDoubtful = false;
  const text = value.replace(BRACES, (braces, at: number) => {
    const isStored = marked.length === value.length && !marked.startsWith(braces, at);
    if (isStored) return withEscapedBraces(braces);
    if (braces === ESCAPED_BRACES) return braces;
    const rest = value.slice(at + braces.length);
    const isOurs = SWARM_FIELD.test(rest);
    isFilled ||= isOurs;
    isDoubtful ||= !isOurs && ANY_FIELD.test(rest);
    return isOurs ? braces : ESCAPED_BRACES;
  });
  return { text, isFilled, isDoubtful };
}
