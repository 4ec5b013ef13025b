import { containerOfSpec, nameOf, stackOf, type Service, type ServiceSpec } from '../../../../api/index.js';
import { cutAt } from '../../../../base/index.js';
import { CRON_LABEL } from '../../../../specs/labels.js';
import { BACKUP_OF_LABEL } from '../../../backups/model/index.js';
import { isPasswordVariable } from '../../../data/model/passwords.js';
import { AUTH_LABEL, hostsOf } from '../../../proxy/model/labels.js';
import { isRollback, type Change, type Problem } from './change.js';
import { replicaBackups } from './replica-backups.js';

/** Warns of the passwords, domains and backup schedules that a stack or service has before a change, and lacks after it. */
export function losses(change: Change): readonly Problem[] {
  const { kind, stack, before, after, written } = change;
  const specsOf = (services: readonly Service[]): readonly ServiceSpec[] =>
    services
      .filter((service) => written.has(nameOf(service)) || (stack !== undefined && stackOf(service.spec) === stack))
      .flatMap(({ spec }) => spec ?? []);
  const [service = ''] = written;
  const warnings = lossWarnings(specsOf(before), specsOf(after), isRollback(kind) ? 'rollback' : kind);
  return [...warnings.map((text) => ({ service, text })), ...replicaBackups(change)];
}

/**
 * Returns one warning for each password, domain and backup schedule that `before` has and `after` lacks.
 * @param subject the word for the change in the warning, such as "deployment" or "rollback".
 */
export function lossWarnings(
  before: readonly ServiceSpec[],
  after: readonly ServiceSpec[],
  subject: string,
): readonly string[] {
  const lost = (of: (spec: ServiceSpec) => readonly string[]) => [
    ...new Set(before.flatMap(of)).difference(new Set(after.flatMap(of))),
  ];
  const unprotected = lost(passwordProtectedDomains).filter((domain) => after.flatMap(domainsOf).includes(domain));
  const successors = new Map(after.map((spec) => [nameOf({ spec }), spec]));
  return [
    ...unprotected.map((domain) => `the password of ${domain}, which is then open to everybody`),
    ...before.flatMap((spec) => lostPasswords(spec, successors.get(nameOf({ spec })) ?? spec)),
    ...lost(domainsOf).map((domain) => `the domain ${domain}`),
    ...lost(scheduledVolumes).map((volume) => `the backup schedule of the volume ${volume}`),
  ].map((what) => `this ${subject} removes ${what}`);
}

function domainsOf(spec: ServiceSpec): readonly string[] {
  return hostsOf(spec).map(({ name, path }) => name + path);
}

function passwordProtectedDomains(spec: ServiceSpec): readonly string[] {
  return spec.annotations?.labels[AUTH_LABEL]?.trim() ? domainsOf(spec) : [];
}

function scheduledVolumes({ annotations }: ServiceSpec): readonly string[] {
  const { [BACKUP_OF_LABEL]: volume, [CRON_LABEL]: schedule } = annotations?.labels ?? {};
  return volume && schedule ? [volume] : [];
}

function lostPasswords(spec: ServiceSpec, next: ServiceSpec): readonly string[] {
  const kept = filledVariables(next);
  return filledVariables(spec)
    .filter((name) => isPasswordVariable(name) && !kept.includes(name) && !kept.includes(`${name}_FILE`))
    .map((name) => `the password in ${name} of ${nameOf({ spec })}`);
}

function filledVariables({ task }: ServiceSpec): readonly string[] {
  return (containerOfSpec(task)?.env ?? [])
    .map((one) => cutAt(one, '='))
    .flatMap(([name, value]) => (value ? name : []));
}
