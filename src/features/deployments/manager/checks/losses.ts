import { DataLoss_Kind, nameOf, stackOf, type Service } from '../../../../api/index.js';
import { CRON_LABEL } from '../../../../specs/labels.js';
import { lossOfKind } from '../../../../specs/losses.js';
import { BACKUP_OF_LABEL } from '../../../backups/model/index.js';
import { isOfRemovedSlot, VolumeUsers } from '../../../data/model/index.js';
import { AUTH_LABEL, hostsOf } from '../../../proxy/model/labels.js';
import { isRollback, problemWith, writtenServices, type Change, type Problem } from './change.js';
import { keepsRunning } from './left-volumes.js';
import { lostDomains } from './lost-domains.js';
import { lostPasswords } from './lost-passwords.js';
import { reopenedPorts } from './reopened-ports.js';
import { replicaBackups } from './replica-backups.js';
import { changedRepositoryPasswords } from './repository-passwords.js';
import { movedPorts } from './routed-ports.js';

const { SETTING, BACKUP } = DataLoss_Kind;

/** Finds the passwords, routes, closed ports and backup schedules that a change takes from a stack or service. */
export function losses(change: Change): readonly Problem[] {
  const { kind, stack, written } = change;
  const isOwn = (service: Service): boolean =>
    written.has(nameOf(service)) || (stack !== undefined && stackOf(service.spec) === stack);
  const [before, after] = [change.before.filter(isOwn), change.after.filter(isOwn)];
  const gone = (of: (service: Service) => readonly string[]) => {
    const kept = new Set(after.flatMap(of));
    const owners = new Map(before.flatMap((service) => of(service).map((one) => [one, nameOf(service)] as const)));
    return [...owners].filter(([one]) => !kept.has(one));
  };
  const removes = `this ${isRollback(kind) ? 'rollback' : kind} removes`;
  const opened = gone(protectedDomains)
    .filter(([domain]) => after.flatMap(domainsOf).includes(domain))
    .map(([domain, service]) => {
      const text = `${removes} the password of ${domain}, which is then open to everybody`;
      return problemWith(service, lossOfKind(SETTING, `${domain}.password`, text, `to keep it, set ${AUTH_LABEL}`));
    });
  const passwords = writtenServices(change).flatMap((one) =>
    lostPasswords(one, kind).map((variable) => {
      const text = `${removes} the password in ${variable} of ${one.name}`;
      return problemWith(
        one.name,
        lossOfKind(SETTING, `${one.name}.${variable}`, text, 'to keep it, give it its value'),
      );
    }),
  );
  const domains = lostDomains({ ...change, before, after }, removes);
  // A volume that no service uses gets no writes that a later backup could save.
  const isUsed = (volume: string): boolean =>
    new VolumeUsers(change.after.filter(keepsRunning))
      .of(volume)
      .some((user) => !isOfRemovedSlot(change.tx, user, volume));
  const schedules = gone(scheduledVolumes)
    .filter(([volume]) => isUsed(volume))
    .map(([volume, service]) => {
      const text = `${removes} the backup schedule of the volume ${volume}`;
      return problemWith(service, lossOfKind(BACKUP, `${volume}.backups`, text, 'to keep it, declare it as before'));
    });
  const backups = [...schedules, ...changedRepositoryPasswords(change), ...replicaBackups(change)];
  return [...opened, ...passwords, ...domains, ...movedPorts(change), ...reopenedPorts(change), ...backups];
}

function domainsOf({ spec }: Service): readonly string[] {
  return spec === undefined ? [] : hostsOf(spec).map(({ name, path }) => name + path);
}

function protectedDomains(service: Service): readonly string[] {
  return service.spec?.annotations?.labels[AUTH_LABEL]?.trim() ? domainsOf(service) : [];
}

function scheduledVolumes({ spec }: Service): readonly string[] {
  const { [BACKUP_OF_LABEL]: volume, [CRON_LABEL]: schedule } = spec?.annotations?.labels ?? {};
  return volume && schedule ? [volume] : [];
}
