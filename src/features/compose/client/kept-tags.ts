import { NEVER, SECOND_MS, within } from '../../../base/index.js';
import { findImage } from '../../images/client/push.js';
import { builtNamesOf, temporaryName } from '../model/builds.js';
import type { Project } from '../model/project.js';
import type { ProjectDeps } from './compose-cli.js';
import { dockerCommandError } from './environment-checks.js';

/** Timeout for each command that changes a tag. They also run after Ctrl-C. */
const TAG_MS = 20 * SECOND_MS;

type Deps = Pick<ProjectDeps, 'connection' | 'docker' | 'engine' | 'machine'>;

/**
 * Notes which images have the names that the project's build will use. Disposing the result gives the names back, and
 * removes those that did not exist. A takeover needs this: if it fails or is declined, the next `docker compose up` must
 * not find the checkout's images. The build itself needs the names, because one Dockerfile may name another's image.
 */
export async function keepTags(deps: Deps, project: Project, runId: string): Promise<AsyncDisposable> {
  const { engine, connection } = deps;
  await using restorations = new AsyncDisposableStack();
  for (const [at, name] of [...new Set(builtNamesOf(project))].entries()) {
    if ((await findImage(engine, name, connection.signal)) === undefined) {
      restorations.defer(() => removeTag(deps, name));
      continue;
    }
    // The containerd image store may delete an image that loses its last name.
    const spare = temporaryName(runId, `kept-${at}`);
    await tag(deps, name, spare);
    restorations.defer(async () => {
      await tag(deps, spare, name);
      await removeTag(deps, spare);
    });
  }
  return restorations.move();
}

async function tag(deps: Deps, from: string, to: string): Promise<void> {
  const { code, err } = await run(deps, ['tag', from, to]);
  if (code !== 0) throw dockerCommandError(deps.machine, `docker tag ${from} ${to}: ${err}`);
}

/** Ignores a failure, because the tag does not exist after a failed build. */
async function removeTag(deps: Deps, name: string): Promise<void> {
  await run(deps, ['rmi', '--no-prune', name]);
}

function run({ connection, docker }: Deps, args: readonly string[]) {
  return within(connection.clock, TAG_MS, NEVER, (signal) => docker.run(args, {}, signal));
}
