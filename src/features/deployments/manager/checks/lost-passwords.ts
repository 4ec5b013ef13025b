import { containerOfSpec, type ContainerSpec } from '../../../../api/index.js';
import { cutAt } from '../../../../base/index.js';
import { programOf } from '../../../data/model/index.js';
import { COMMAND, passwordsOf } from '../../../data/model/passwords.js';
import { isRollback, type ChangeKind, type WrittenService } from './change.js';

/** Unlike a key or a token, a password may protect the service itself. */
const PASSWORD = /(PASSWORD|PASSWD|(^|_)PASS|_PWD)(_FILE)?$/i;

/** What a URL or a command looks like if the variable with its password was not set. */
const GAP = /:\/\/[^:/@\s]*:@|(--requirepass[ =]?|password=)(""|'')?(\s*$|\s+-|[;&])/i;

/**
 * The variables, and the command, whose password a service loses. A password that has become empty always counts. One
 * that is removed altogether counts if it protects a database, or if it is no mere key and the change is no rollback:
 * releases add and drop the keys of other systems all the time.
 */
export function lostPasswords({ old, next }: WrittenService, kind: ChangeKind): readonly string[] {
  const [before, after] = [containerOfSpec(old?.spec?.task), containerOfSpec(next.spec?.task)];
  if (before === undefined || after === undefined) return [];
  const kept = passwordsOf(next.spec);
  const texts = textsOf(after);
  const isMoved = (variable: string, password: string): boolean =>
    [...kept.values()].includes(password) || Boolean(texts.get(`${variable}_FILE`));
  return [...passwordsOf(old?.spec)].flatMap(([variable, password]) => {
    if (kept.has(variable) || isMoved(variable, password)) return [];
    const text = texts.get(variable);
    if (variable !== COMMAND && text !== undefined) return text === '' || GAP.test(text) ? variable : [];
    if (GAP.test(text ?? '')) return variable;
    // The password may now be in that file, or in another variable.
    if (gainsFile(before, after) || [...kept.keys()].some((name) => !textsOf(before).has(name))) return [];
    const isOfDatabase = programOf(before).serves !== undefined && (variable === COMMAND || PASSWORD.test(variable));
    return isOfDatabase || (PASSWORD.test(variable) && !isRollback(kind)) ? variable : [];
  });
}

function textsOf({ env, command, args }: ContainerSpec): ReadonlyMap<string, string> {
  const variables = env.map((one) => cutAt(one, '=')).map(([name, value = '']) => [name, value] as const);
  return new Map([...variables, [COMMAND, [...command, ...args].join(' ')]]);
}

function gainsFile(before: ContainerSpec, after: ContainerSpec): boolean {
  return after.secrets.length + after.configs.length > before.secrets.length + before.configs.length;
}
