// Compose makes an empty text of a variable that is not set. Projects leave many optional ones unset, such as the
// password of a mail account. So only those count whose absence opens the service itself.
import {
  containerOfSpec,
  DataLoss_Kind,
  nameOf,
  stackOf,
  type DataLoss,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import { lossOfKind } from '../../../specs/losses.js';
import { programOf } from '../../data/model/index.js';
import { AUTH_LABEL } from '../../proxy/model/labels.js';
import { swarmName } from './swarm-names.js';
import { valuesIn, type WrittenProject, type WrittenService } from './variable-readers.js';

/** A reference to a variable without a default. With an empty default, the file says that it may be empty. */
const REFERENCE = String.raw`\$(?:\{(\w+)\}|(\w+))`;
const WHOLE_VALUE = new RegExp(`^${REFERENCE}$`);

/** The flag that gives Redis or Valkey its password, with a variable as its value. */
const PASSWORD_FLAG = '--requirepass';
const AFTER_PASSWORD_FLAG = new RegExp(`${PASSWORD_FLAG}[ =]+["']?${REFERENCE}(?=["'\\s]|$)`);

/** The names that images give to the password of their own login, and to the key that signs their sessions. */
const OWN_PASSWORD =
  /^(WEB)?PASSWORD(_HASH)?$|(ADMIN|ROOT|SUPERUSER|BASIC_AUTH|DASHBOARD)_PASS(WORD)?$|(^|_)(SECRET_KEY_BASE|(JWT|SESSION)_SECRET)$|^SECRET_KEY$/;

interface Facts {
  readonly written: WrittenProject;
  readonly deployed: readonly Service[];
  readonly isUnset: (variable: string) => boolean;
}

/** A place in a service that gets its password from a variable. */
interface Place {
  /** The key under which the user finds it. */
  readonly key: string;
  readonly variable: string | undefined;
  /** The value at this place of a spec. Undefined if the spec lacks the place. */
  readonly valueIn: (spec: ServiceSpec | undefined) => string | undefined;
}

/**
 * Finds the services that would start without a password, because its variable is not set. A place that the deployed
 * service has already is left out: it is empty as before, or the leader refuses the loss of its password.
 */
export function missingPasswords(specs: readonly ServiceSpec[], facts: Facts): readonly DataLoss[] {
  const { written, deployed, isUnset } = facts;
  const writtenByName = new Map(Object.entries(written.services ?? {}).map(([key, one]) => [swarmName(key), one]));
  const losses = specs.flatMap((spec) => {
    const name = nameOf({ spec });
    const service = writtenByName.get(name.slice(`${stackOf(spec)}_`.length));
    const old = deployed.find((one) => nameOf(one) === name);
    return (service === undefined ? [] : placesIn(service, spec)).flatMap(({ key, variable, valueIn }) => {
      if (variable === undefined || !isUnset(variable)) return [];
      if (valueIn(spec) !== '' || valueIn(old?.spec) !== undefined) return [];
      const text = `${variable} has no value, so ${name} would have no password in ${key}`;
      const remedy = `set it; if it may be empty, write \${${variable}:-} in the Compose file`;
      return lossOfKind(DataLoss_Kind.SETTING, variable, text, remedy);
    });
  });
  return [...new Map(losses.map((loss) => [loss.name, loss])).values()];
}

function placesIn({ command, entrypoint, environment, deploy }: WrittenService, spec: ServiceSpec): readonly Place[] {
  const container = containerOfSpec(spec.task);
  const isServer = container !== undefined && programOf(container).serves !== undefined;
  const variables = [...valuesIn(environment)]
    .filter(([key]) => OWN_PASSWORD.test(key) || (isServer && key.endsWith('_PASSWORD') && !key.includes('EMPTY')))
    .map(
      ([key, value]): Place => ({
        key,
        variable: variableIn(value, WHOLE_VALUE),
        valueIn: (one) => envValue(one, key),
      }),
    );
  return [
    ...variables,
    {
      key: PASSWORD_FLAG,
      variable: variableIn([entrypoint, command].flat().join(' '), AFTER_PASSWORD_FLAG),
      valueIn: flagValue,
    },
    {
      key: AUTH_LABEL,
      variable: variableIn(valuesIn(deploy?.labels).get(AUTH_LABEL), WHOLE_VALUE),
      valueIn: (one) => one?.annotations?.labels[AUTH_LABEL],
    },
  ];
}

function variableIn(value: unknown, pattern: RegExp): string | undefined {
  const [, braced, bare] = (typeof value === 'string' && pattern.exec(value)) || [];
  return braced ?? bare;
}

function envValue(spec: ServiceSpec | undefined, key: string): string | undefined {
  const entry = containerOfSpec(spec?.task)?.env.find((one) => one.startsWith(`${key}=`));
  return entry?.slice(key.length + 1);
}

/** An empty value may have vanished from the command, so that the next flag follows at once. */
function flagValue(spec: ServiceSpec | undefined): string | undefined {
  const { command = [], args = [] } = containerOfSpec(spec?.task) ?? {};
  const [, rest] = [...command, ...args].join(' ').split(PASSWORD_FLAG);
  const value = rest?.replace(/^[ =]+/, '').split(' ')[0];
  return value?.replace(/^(--.*|""|'')$/, '');
}
