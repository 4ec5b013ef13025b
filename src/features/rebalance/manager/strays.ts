import { nameOf, serviceNameOf, type Service, type Task } from '../../../api/index.js';
import { groupKeyOf } from '../../../specs/groups.js';
import { isLive } from '../../../specs/replicas.js';
import { by, type ObjectEvent, type ReadTransaction } from '../../../store/index.js';
import { Groups, storedFacts, type Group } from '../../groups/model/group.js';

/** Finds the tasks that run on another node than their group, as after a new constraint for one of its members. */
export class Strays {
  readonly #groups: Groups;
  /** The names of the services whose groups may be split across nodes. */
  readonly #unchecked = new Set<string>();

  constructor(tx: ReadTransaction) {
    const members = tx.find('service', by.all()).filter((service) => groupKeyOf(service) !== undefined);
    this.#groups = new Groups(members);
    for (const member of members) this.#unchecked.add(nameOf(member));
  }

  /** A group changes its node when a member changes, or when one of its tasks gets another node. */
  concerns(event: ObjectEvent): boolean {
    if (event.table === 'task') return event.object.nodeId !== '' && this.#groups.has(serviceNameOf(event.object));
    if (event.table !== 'service') return false;
    return groupKeyOf(event.object) !== undefined || this.#groups.has(nameOf(event.object));
  }

  observe(event: ObjectEvent): void {
    if (!this.concerns(event)) return;
    if (event.table === 'task') this.#unchecked.add(serviceNameOf(event.object));
    if (event.table !== 'service') return;
    this.#groups.update(event.object, event.kind === 'remove');
    this.#unchecked.add(nameOf(event.object));
  }

  /** The tasks that are not on their group's node. Their groups are checked again at the next call. */
  find(tx: ReadTransaction): readonly { readonly task: Task; readonly service: Service }[] {
    const groups = new Set<Group>([...this.#unchecked].flatMap((name) => this.#groups.of(name) ?? []));
    const facts = storedFacts(tx);
    const strays = [...groups].flatMap((group) => {
      const home = group.home(facts);
      const isStray = (task: Task): boolean => isLive(task) && task.nodeId !== '' && task.nodeId !== home?.nodeId;
      return (home === undefined ? [] : group.services).flatMap((service) =>
        [...facts.tasksOf(service)].filter(isStray).map((task) => ({ task, service })),
      );
    });
    this.#unchecked.clear();
    for (const { service } of strays) this.#unchecked.add(nameOf(service));
    return strays;
  }
}
