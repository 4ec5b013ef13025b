/** What the engine says about a container, as far as cases read it. */
export interface Inspected {
  readonly Config: { readonly Labels: Readonly<Record<string, string>>; readonly [field: string]: unknown };
  readonly HostConfig: Readonly<Record<string, unknown>>;
}

/** Where a command runs: in a container of the case's first service, on its host, or on another machine. */
type Probe =
  | { readonly inside: string }
  | { readonly onHost: string }
  | { readonly outside: string }
  | { readonly inspect: (container: Inspected) => unknown };

/**
 * One observation. Commands and Compose files have the variables NAME for the project and P for the first two digits
 * of its ports. Commands also have HOST, the host's address, DIR, the project's folder, and ENGINE_DIR.
 */
export type Observation = Probe & {
  /** Under Compose, and in the swarm unless {@link differs} is set. */
  readonly is: string;
  /** What Debian's Compose 2 shows instead. The swarm follows Compose 5. */
  readonly underCompose2?: string;
  /** What the swarm shows instead, and the key about which the plan must have a note. */
  readonly differs?: { readonly is: string; readonly noted: string };
};

/** A part of a project. */
export interface Case {
  /** Services get the image busybox unless they have a build, and {@link IDLE} unless they have a command. */
  readonly services: Readonly<Record<string, object>>;
  /** Further keys at the top of the Compose file. */
  readonly top?: Readonly<Record<string, object | string>>;
  /** By path in the project's folder. A file that begins with `#!` is executable. */
  readonly files?: Readonly<Record<string, string>>;
  readonly observations?: readonly Observation[];
  /** Further keys about which the plan must have a note, or else for which it must be refused. */
  readonly named?: readonly string[];
}

/** Serves the page `ok` at port 80. */
export const IDLE = ['sh', '-c', 'echo ok >/www/index.html; exec httpd -f -h /www'];

export const inside = (command: string, is: string, differs?: Observation['differs']): Observation => ({
  inside: command,
  is,
  ...(differs && { differs }),
});

/** A variable of the container's first process, with its name. */
export const variable = (name: string, is: string): Observation =>
  inside(`tr '\\0' '\\n' </proc/1/environ | grep ^${name}=`, is);

export const inspect = (read: (container: Inspected) => unknown, is: unknown): Observation => ({
  inspect: read,
  is: JSON.stringify(is),
});
