import type { Lab } from '../lab/lab.js';
import { REPOSITORY } from '../runner/repository.js';
import { shell } from './shell.js';

export const SCRIPTS = `${REPOSITORY}/test/support/traffic`;

/** Starts Node.js in a container that has the application at /app. */
export const NODE = ['/app/loader', '--library-path', '/app', '/app/node'];

/** The server and the counter, with this machine's Node.js, in a directory that containers of busybox mount. */
export class Application {
  private constructor(readonly directory: string) {}

  static async install(lab: Lab): Promise<Application> {
    const directory = lab.makeDirectory('app');
    await shell(
      `cp "$node" "$directory/node"
       cp "$scripts"/*.mjs $(ldd "$node" | grep -o '/[^ ]*') "$directory"
       cp "$directory"/ld-* "$directory/loader"`,
      { node: process.execPath, scripts: SCRIPTS, directory },
    );
    return new Application(directory);
  }

  /** The last arguments of `docker run` or `docker service create`. */
  container(script: 'server' | 'counter' | 'mirror' | 'site' | 'chat', image = 'busybox'): readonly string[] {
    const mount = `type=bind,source=${this.directory},target=/app,readonly`;
    return ['--mount', mount, image, ...NODE, `/app/${script}.mjs`];
  }
}
