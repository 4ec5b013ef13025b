import { resolve } from 'node:path';
import {
  create,
  Privileges_AppArmorOpts_AppArmorMode,
  Privileges_AppArmorOptsSchema,
  Privileges_SeccompOpts_SeccompMode,
  Privileges_SeccompOptsSchema,
  Privileges_SELinuxContextSchema,
  PrivilegesSchema,
  type Privileges,
} from '../../../api/index.js';
import { readJson } from '../../../base/index.js';
import type { Values } from './values.js';

const { UNCONFINED, CUSTOM } = Privileges_SeccompOpts_SeccompMode;

/** The values of `security_opt` that every container has by default. They are accepted, and change nothing. */
const DEFAULTS = ['seccomp=builtin', 'apparmor=docker-default'];

const ALLOWED = 'no-new-privileges, label=…, seccomp=unconfined, seccomp=FILE and apparmor=unconfined';

/**
 * Normalises the entries of `security_opt`: `name:value` becomes `name=value`, and the path of a seccomp profile
 * becomes absolute.
 */
export function securityOptionsOf(written: readonly string[] | undefined, directory: string): readonly string[] {
  return (written ?? [])
    .map((option) => option.replace(/[:=]/, '='))
    .map((option) => {
      const [path] = profilePathsOf([option]);
      return path === undefined ? option : `seccomp=${resolve(directory, path)}`;
    });
}

/** The paths of the seccomp profiles that these entries of `security_opt` name. */
export function profilePathsOf(options: readonly string[]): readonly string[] {
  return options.flatMap((option) => /^seccomp=(?!unconfined$|builtin$)(.+)/.exec(option)?.[1] ?? []);
}

/**
 * Translates `security_opt`, and refuses what tasks do not support.
 * @param contents the seccomp profiles, by path.
 */
export function securityOf(
  options: readonly string[],
  contents: ReadonlyMap<string, Uint8Array> | undefined,
  values: Values,
): Privileges {
  const privileges = create(PrivilegesSchema);
  const context = () => (privileges.selinuxContext ??= create(Privileges_SELinuxContextSchema));
  for (const [at, option] of options.entries()) {
    const [, field, label = ''] = /^label=(user|role|type|level):(.+)/.exec(option) ?? [];
    const [path] = profilePathsOf([option]);
    if (/^no-new-privileges(=(true|false|1|0))?$/i.test(option))
      privileges.noNewPrivileges = !/(false|0)$/i.test(option);
    else if (option === 'label=disable') context().disable = true;
    else if (field !== undefined) context()[field as 'user' | 'role' | 'type' | 'level'] = label;
    else if (option === 'seccomp=unconfined')
      privileges.seccomp = create(Privileges_SeccompOptsSchema, { mode: UNCONFINED });
    else if (path !== undefined) {
      const profile = contents?.get(path) ?? new Uint8Array();
      if (contents !== undefined && !isJson(profile))
        values.at(at).refuse(`${path} is not JSON: name a profile of seccomp`);
      privileges.seccomp = create(Privileges_SeccompOptsSchema, { mode: CUSTOM, profile });
    } else if (option === 'apparmor=unconfined') {
      privileges.apparmor = create(Privileges_AppArmorOptsSchema, {
        mode: Privileges_AppArmorOpts_AppArmorMode.DISABLED,
      });
    } else if (!DEFAULTS.includes(option)) values.at(at).refuse(`tasks support only ${ALLOWED}: remove ${option}`);
  }
  return privileges;
}

function isJson(bytes: Uint8Array): boolean {
  return typeof readJson(new TextDecoder().decode(bytes)) === 'object';
}
