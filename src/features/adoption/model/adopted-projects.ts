import { AdoptedProjectSchema, withCaseKept } from '../../../api/index.js';
import { resourceKind } from '../../../store/index.js';

/** The kind of the resources that hold the records of {@link adoptedProjects}. */
export const ADOPTED_KIND = 'com.swarmkit.adopted';

/** The records of what each stack keeps of the Compose project that it has taken over. */
export const adoptedProjects = resourceKind(
  { name: ADOPTED_KIND, description: 'What stacks have taken over from Compose projects' },
  AdoptedProjectSchema,
  ({ stack }) => stack,
  (stack) => `${ADOPTED_KIND}/${withCaseKept(stack)}`,
);
