import { grantCommand, type StackPlan } from '../../../api/index.js';
import { oneLine } from '../../../base/index.js';
import { deniedKey } from '../../../features/compose/model/denied-keys.js';
import { refusalOf } from '../../../features/deployments/manager/index.js';
import { Failure } from '../render/report.js';

/** A range of ports has a denial for each. */
const TEXTS_MAX = 10;

/**
 * The failure for a plan that the user's role does not allow: a line for each key of the Compose file, and one command
 * that grants all that can be granted. Undefined if no step has denials, as under a stock leader.
 */
export function deniedFailure(stack: string, plan: StackPlan): Failure | undefined {
  const denials = plan.steps.flatMap((step) =>
    step.denials.map((denial) => ({ ...denial, key: deniedKey(stack, step, denial) })),
  );
  const [first] = denials;
  if (first === undefined) return undefined;
  const lines = [...Map.groupBy(denials, ({ key }) => key)].map(([key, ofKey]) => {
    const texts = [...new Set(ofKey.map(({ text }) => text))];
    const more = texts.length > TEXTS_MAX ? [`${texts.length - TEXTS_MAX} more`] : [];
    return `  ${oneLine(`${key}: ${[...texts.slice(0, TEXTS_MAX), ...more].join('; ')}`)}`;
  });
  const others = refusalOf({ ...plan, steps: plan.steps.filter((step) => step.denials.length === 0) });
  const command = grantCommand(denials);
  return new Failure(`nothing was changed: user ${first.user} (role deploy) may not deploy this:`, {
    standing: others === undefined ? lines : [...lines, oneLine(others.message)],
    next: command === undefined ? undefined : { text: 'an admin can run', command },
  });
}
