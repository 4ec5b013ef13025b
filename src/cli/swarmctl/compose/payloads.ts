import type { Session } from '../session.js';
import type { Named, Payload, Project } from './project.js';
import type { Remarks } from './remarks.js';

/** The secrets or configs that services mount. One that only a build uses must not reach the managers' log. */
export function mountedPayloads(project: Project, kind: 'secrets' | 'configs'): Named<Payload> {
  const uses = Object.values(project.services).flatMap((service) => service[kind] ?? []);
  return Object.fromEntries(
    Object.entries(project[kind] ?? {}).filter(([key]) => uses.some(({ source }) => source === key)),
  );
}

/** Names the secrets that release 0.9.0 or an earlier one stored needlessly, or with the wrong content. */
export async function noteStoredPayloads(session: Session, project: Project, remarks: Remarks): Promise<void> {
  const mounted = mountedPayloads(project, 'secrets');
  const doubtful = Object.entries(project.secrets ?? {}).filter(
    ([key, { external, environment = '' }]) => external !== true && (!(key in mounted) || /\W/.test(environment)),
  );
  if (doubtful.length === 0) return;
  const filters = { names: doubtful.map(([, { name }]) => name) };
  const { secrets } = await session.control.listSecrets({ filters }, session.call);
  for (const [key, { name, environment }] of doubtful) {
    if (!secrets.some(({ spec }) => spec?.annotations?.name === name)) continue;
    const text =
      key in mounted
        ? `releases up to 0.9.0 misread the name ${environment}: if the plan changes ${name}, its services get the true value for the first time`
        : `no service here mounts it, but the swarm has it from an earlier deployment: run swarmctl secret rm ${name}`;
    remarks.note(`secrets.${key}`, text);
  }
}
