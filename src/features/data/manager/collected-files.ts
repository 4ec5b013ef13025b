import { createdMs, isOnNode, isRunnable, nameOf, taskName, type Finding } from '../../../api/index.js';
import { argv, humanSize, remedy } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { keepsImageVolumes } from '../model/index.js';
import { nodeName } from './rules.js';

/** Single replicas with files in the container itself, which Compose would keep through a reboot. */
export function collectedFindings(tx: ReadTransaction): readonly Finding[] {
  const services = tx.find('service', by.all()).filter(({ spec }) => keepsImageVolumes(spec));
  return services.flatMap((service) => {
    const task = tx
      .find('task', by.service(service.id))
      .find((one) => isOnNode(one) && isRunnable(one) && (one.files?.collectedBytes ?? 0n) > 0n);
    if (task?.files === undefined) return [];
    const subject = nameOf(service);
    return {
      id: `data-files:${subject}`,
      severity: 'note',
      code: 'data-outside-volumes',
      subject,
      what: `service ${subject} collects files outside its volumes (${humanSize(task.files.collectedBytes)} when last measured)`,
      why: 'each task has a new container, so a reboot, a crash or an update discards these files',
      ...remedy(
        `if you need them, save them with swarmctl task cp, and mount a volume at their path. To list them, run on ${nodeName(tx, task.nodeId)}:`,
        argv`docker diff ${taskName(task)}`,
      ),
      sinceMs: createdMs(task),
      serviceId: service.id,
      event: service.id,
    };
  });
}
