import { isJob, namedServicesOf, type NamedService, type Project } from '../../src/features/compose/model/project.js';

/** Every stand-in answers here, on all its addresses, unless it shares them with another. */
export const OWN_PORT = 7777;

/** The folder of the project that holds the Dockerfile of all builds. */
export const BUILD_FOLDER = 'stand-in';

/** A Compose file that replaces the programs of a project by busybox, and leaves all else. */
export function standIns(project: Project): string {
  const services = namedServicesOf(project).map((member) => {
    const keys = Object.entries(keysOf(member)).map(([key, value]) => `    ${key}: !override ${JSON.stringify(value)}`);
    return [`  ${JSON.stringify(member.name)}:`, ...keys].join('\n');
  });
  return ['services:', ...services].join('\n');
}

export function tcpPortsOf({ service }: NamedService): NonNullable<NamedService['service']['ports']> {
  return (service.ports ?? []).filter(({ protocol = 'tcp' }) => protocol === 'tcp');
}

function keysOf(member: NamedService): object {
  const { name, service, project } = member;
  const { build, healthcheck, network_mode, user = '' } = service as typeof service & { readonly user?: string };
  const isBuiltByOther = Object.values(project.services).some(
    (other) => other.build !== undefined && other.image !== undefined && other.image === service.image,
  );
  const isChecked = healthcheck?.test !== undefined && healthcheck.disable !== true && !isJob(member);
  const test = network_mode === undefined ? `wget -qO /dev/null http://${name}:${OWN_PORT}/passwd` : 'true';
  return {
    ...(build === undefined ? {} : { build: { context: BUILD_FOLDER } }),
    ...(build === undefined && !isBuiltByOther ? { image: 'busybox', pull_policy: 'missing' } : {}),
    entrypoint: ['/bin/sh', '-c'],
    command: [isJob(member) ? 'true' : serverOf(member)],
    // The image has none of the program's users.
    user: user.replaceAll(/[a-z][\w-]*/gi, (word) => (word === 'root' ? '0' : '1000')),
    stop_signal: 'SIGTERM',
    // A machine for tests may not let an engine raise them.
    ulimits: {},
    healthcheck: isChecked ? { ...healthcheck, test } : { disable: true },
  };
}

/** It listens on the published ports only at its hostname's address, as the choosiest servers do. */
function serverOf(member: NamedService): string {
  const isAlone = member.service.network_mode === undefined;
  const address = isAlone ? '$$(hostname -i | busybox cut -d " " -f 1):' : '';
  const ports = new Set(tcpPortsOf(member).map(({ target }) => `${address}${target}`));
  const servers = [...ports, ...(isAlone ? [OWN_PORT] : [])].map((port) => `httpd -p ${port} -h /etc;`);
  return `${servers.join(' ')} trap exit TERM; sleep 9999 & wait`;
}
