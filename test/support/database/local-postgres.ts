import { execFileSync, spawn } from 'node:child_process';
import { chownSync, readdirSync, readFileSync, rmSync } from 'node:fs';

/** The user `nobody`, since PostgreSQL refuses to run as root. */
const USER = { uid: 65_534, gid: 65_534 };

const DEBIAN_SERVERS = '/usr/lib/postgresql';

/** The folders with the programs of this machine's versions of PostgreSQL. */
export function installedPostgres(): readonly string[] {
  try {
    return readdirSync(DEBIAN_SERVERS).map((version) => `${DEBIAN_SERVERS}/${version}/bin`);
  } catch {
    return [];
  }
}

/** A server without a container, which listens only on a socket in its own directory. */
export class LocalPostgres implements Disposable {
  readonly #env: NodeJS.ProcessEnv;

  constructor(
    private readonly programs: string,
    private readonly dataDirectory: string,
    socketDirectory: string,
  ) {
    for (const directory of [dataDirectory, socketDirectory]) chownSync(directory, USER.uid, USER.gid);
    this.#env = { PGDATA: dataDirectory, PGHOST: socketDirectory, PGUSER: 'postgres', PGDATABASE: 'postgres' };
  }

  run(program: string, ...args: readonly string[]): string {
    const options = { ...USER, env: this.#env, cwd: '/', encoding: 'utf8', stdio: 'pipe' } as const;
    return execFileSync(`${this.programs}/${program}`, args, options).trim();
  }

  runInBackground(program: string, ...args: readonly string[]): Disposable {
    const child = spawn(`${this.programs}/${program}`, args, { ...USER, env: this.#env, cwd: '/', stdio: 'ignore' });
    return { [Symbol.dispose]: () => void child.kill('SIGKILL') };
  }

  sql(query: string, database = 'postgres'): string {
    return this.run('psql', '-qAt', '--dbname', database, '--command', query);
  }

  /** Also on the files of a server that is still running elsewhere. */
  start(settings = ''): void {
    const { PGHOST } = this.#env;
    rmSync(`${this.dataDirectory}/postmaster.pid`, { force: true });
    const options = `-c listen_addresses= -c unix_socket_directories=${PGHOST} -c fsync=off ${settings}`;
    this.run('pg_ctl', 'start', '--log', `${PGHOST}/log`, '--options', options);
  }

  /** Stops all processes of the server until the result is disposed. */
  freeze(): Disposable {
    const [server = ''] = readFileSync(`${this.dataDirectory}/postmaster.pid`, 'utf8').split('\n');
    const stop = (pid: string): void => {
      process.kill(Number(pid), 'SIGSTOP');
      while (!/\) [TZ] /.test(readFileSync(`/proc/${pid}/stat`, 'utf8')));
    };
    stop(server);
    const children = execFileSync('pgrep', ['--parent', server], { encoding: 'utf8' }).trim().split('\n');
    children.forEach(stop);
    return { [Symbol.dispose]: () => [...children, server].forEach((pid) => process.kill(Number(pid), 'SIGCONT')) };
  }

  [Symbol.dispose](): void {
    this.run('pg_ctl', 'stop', '--mode', 'immediate');
  }
}
