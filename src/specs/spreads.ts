import { labelValue, type Node, type TaskSpec } from '../api/index.js';

const NODE_LABELS = 'node.labels.';
const ENGINE_LABELS = 'engine.labels.';

/** A label over whose values tasks are spread evenly. */
export interface Spread {
  readonly of: 'node' | 'engine';
  readonly label: string;
}

/** The placement preferences of a spec, the most important first. */
export function spreadsOf(spec: TaskSpec | undefined): readonly Spread[] {
  return (spec?.placement?.preferences ?? []).flatMap(({ Preference }) => {
    const descriptor = Preference.case === 'spread' ? Preference.value.spreadDescriptor : '';
    return spreadBy(descriptor, NODE_LABELS, 'node') ?? spreadBy(descriptor, ENGINE_LABELS, 'engine') ?? [];
  });
}

/** Empty if the node lacks the label. */
export function spreadValue(node: Node | undefined, spread: Spread): string {
  const labels = spread.of === 'node' ? node?.spec?.annotations?.labels : node?.description?.engine?.labels;
  return labelValue(labels, spread.label);
}

function spreadBy(descriptor: string, prefix: string, of: Spread['of']): Spread | undefined {
  const matches = descriptor.length > prefix.length && descriptor.slice(0, prefix.length).toLowerCase() === prefix;
  return matches ? { of, label: descriptor.slice(prefix.length) } : undefined;
}
