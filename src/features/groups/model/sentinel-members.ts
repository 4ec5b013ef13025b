// Redis replicates asynchronously, and forgets at each start which role Sentinel has given it. So a member that is merely
// stopped and started can come back as a second primary, or make its replicas drop newer data.
import { containerOfSpec, nameOf, stackOf, type Service } from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import { MEMBER_OF_LABEL } from '../../../specs/labels.js';
import { memberOf } from '../../../specs/members.js';
import { sameProgram } from '../../../specs/task-dirty.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { databaseNamed, programOf } from '../../data/model/index.js';

const SENTINEL = /(redis-|valkey-|--)sentinel\b/;

/** The shell's command with which a script catches the stop signal. */
const TRAP = /\btrap\s/;

/**
 * Refuses a Redis as a member beside Sentinel, unless it starts through a script that catches the stop signal. A stored
 * member may stay as it is, but no update may replace its tasks.
 */
export function checkSentinelMember(tx: ReadTransaction, service: Service, old: Service | undefined): void {
  const isUnsafe = (one: Service): boolean => memberOf(one) !== undefined && runsRedis(one) && !catchesStop(tx, one);
  const stack = stackOf(service.spec);
  const inStack = (): readonly Service[] =>
    tx
      .find('service', stack === undefined ? by.all() : by.stack(stack))
      .filter(({ id, spec }) => id !== service.id && stackOf(spec) === stack);
  // A deployment may write the two in either order.
  if (old === undefined && runsSentinel(service)) refusePair(inStack().find(isUnsafe), service);
  if (!isUnsafe(service)) return;
  const isAsStored = old && memberOf(old) !== undefined && sameProgram(service.spec?.task, old.spec?.task);
  if (!isAsStored) refusePair(service, inStack().find(runsSentinel));
}

function refusePair(member: Service | undefined, sentinel: Service | undefined): void {
  if (member === undefined || sentinel === undefined) return;
  throw refusal(
    `label ${MEMBER_OF_LABEL}: an update of ${nameOf(member)} would stop the primary without a switchover by ` +
      `${nameOf(sentinel)}, which can lose acknowledged writes: start it through a script in its command or in a ` +
      'config that takes its role from Sentinel, and hands over in a trap, as examples/redis-ha does',
  );
}

/** The image counts too, because a member usually starts through a script that looks for the primary. */
function runsRedis(service: Service): boolean {
  const container = containerOfSpec(service.spec?.task);
  const redis = databaseNamed('Redis or Valkey');
  if (container === undefined || redis === undefined || runsSentinel(service)) return false;
  const { serves, repository } = programOf(container);
  return serves === redis || redis.images.test(repository.split('/').at(-1) ?? '');
}

function runsSentinel({ spec }: Service): boolean {
  const container = containerOfSpec(spec?.task);
  const program = container && programOf(container);
  // A member's script may have the Sentinels' host name, such as `-h redis-sentinel`.
  const commandLine = program?.commandLine.replaceAll(/(-h\s+|=)\S+/g, '');
  return program !== undefined && SENTINEL.test(`${program.repository} ${commandLine}`);
}

function catchesStop(tx: ReadTransaction, { spec }: Service): boolean {
  const { command = [], args = [], configs = [] } = containerOfSpec(spec?.task) ?? {};
  const files = configs.map(({ configId }) => new TextDecoder().decode(tx.get('config', configId)?.spec?.data));
  return [...command, ...args, ...files].some((text) => TRAP.test(text));
}
