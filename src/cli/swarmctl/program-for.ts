import { firstWord } from './arguments.js';
import { Program, type World } from './program.js';

type AddCommands = (program: Program, world: World) => void;

/** The nouns of daily work, which start without the code of the others. `commands.ts` has all nouns. */
const DAILY_NOUNS: ReadonlyMap<string, () => Promise<AddCommands>> = new Map([
  ['stack', async () => (await import('./nouns/stack.js')).addStackCommands],
  ['service', async () => (await import('./nouns/service.js')).addServiceCommands],
  ['data', async () => (await import('./nouns/data.js')).addDataCommands],
  ['node', async () => (await import('./nouns/node.js')).addNodeCommands],
  ['task', async () => (await import('./nouns/task.js')).addTaskCommands],
]);

/** Loads and builds as much of swarmctl as these arguments need. */
export async function programFor(args: readonly string[], world: World): Promise<Program> {
  const whole = async (): Promise<Program> => (await import('./commands.js')).swarmctlProgram(world);
  const addCommands = await DAILY_NOUNS.get(firstWord(args) ?? '')?.();
  if (addCommands === undefined) return whole();
  const program = new Program(world, whole);
  addCommands(program, world);
  return program;
}
