// Refuses an old Node.js. It is imported first, because other modules would fail there with an error that names no cause.
import { nodeVersionProblem } from '../base/node-version.js';

const tooOld = nodeVersionProblem('the simulation');
if (tooOld !== undefined) throw new Error(tooOld);
