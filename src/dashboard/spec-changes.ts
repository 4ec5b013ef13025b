import { HIDDEN, containerOfSpec, masked, type ServiceSpec } from '../api/index.js';
import { asByPerson } from '../features/automation/model/index.js';
import { diffSpecs } from '../features/explain/manager/index.js';

const CONTAINER = 'task.container.';

/** What differs between two real specs, a line for each field. A hidden value is only said to change. */
export function specChanges(before: ServiceSpec | undefined, after: ServiceSpec | undefined): readonly string[] {
  if (before === undefined || after === undefined) return [];
  const changes = diffSpecs(asByPerson(before), asByPerson(after));
  if (changes.length === 0) return [];
  const shown = new Map(diffSpecs(masked(before), masked(after)).map((change) => [change.field, change]));
  return changes.flatMap(({ field }) => {
    const name = field.replace(CONTAINER, '').replace(/^(annotations|replicated|task)\./, '');
    if (name === 'env') return variableChanges(variablesOf(before), variablesOf(after));
    if (name === 'secrets' || name === 'configs') return [payloadChange(name, before, after)];
    const change = shown.get(field);
    const title = field.startsWith(`${CONTAINER}labels`) ? `container ${name}` : name;
    if (change === undefined) return [`${title} changes ${HIDDEN}`];
    return [`${title}: ${valueText(change.before)} → ${valueText(change.after)}`];
  });
}

function valueText(json: string): string {
  return json.replace(/^"([^"]+)"$/, '$1') || 'not set';
}

function variablesOf(spec: ServiceSpec): ReadonlyMap<string, string> {
  return new Map(containerOfSpec(spec.task)?.env.map((entry) => [entry.replace(/=.*$/s, ''), entry]));
}

function variableChanges(before: ReadonlyMap<string, string>, after: ReadonlyMap<string, string>): readonly string[] {
  const changed = [...new Set([...before.keys(), ...after.keys()])]
    .filter((name) => before.get(name) !== after.get(name))
    .map((name) => `variable ${name} ${before.has(name) ? (after.has(name) ? 'changes' : 'is removed') : 'is added'}`);
  return changed.length > 0 ? changed : ['the order of the variables changes'];
}

function payloadChange(kind: 'secrets' | 'configs', ...specs: readonly [ServiceSpec, ServiceSpec]): string {
  const [before, after] = specs.map((spec) => {
    const references = containerOfSpec(spec.task)?.[kind] ?? [];
    return references.map((one) => ('secretName' in one ? one.secretName : one.configName)).join(', ') || 'none';
  });
  return before === after ? `${kind}: other data or files for ${after}` : `${kind}: ${before} → ${after}`;
}
