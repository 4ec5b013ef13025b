import {
  create,
  LoginCheck,
  Registries,
  RegistryLoginSchema,
  imageOfSpec,
  timestampFromMs,
  type RegistryLogin,
} from '../../../api/index.js';
import { Code, errorText, invalid, isSwarmError, SwarmError, type Random } from '../../../base/index.js';
import type { GroupMember, RaftGroup } from '../../../consensus/group/index.js';
import {
  bindService,
  createClient,
  dialManager,
  type BoundService,
  type RpcNetwork,
  type TlsIdentitySource,
} from '../../../rpc/index.js';
import { by, type ReadTransaction, type Store, type WriteTransaction } from '../../../store/index.js';
import { loginAt, loginForImage, loginsOf, putLogin, registryPrefix, type Login } from '../model/index.js';
import { askHelper, HELPER_TIMEOUT_MS, type HelperDeps } from './ask-helper.js';
import { helperName, requestedLogin } from './requested-login.js';

/** The most logins. A new leader runs all their helpers at once. */
const LOGINS_MAX = 100;

/** The timeout for a call to another manager, without the time of its helper. */
const ASK_TIMEOUT_MS = 5_000;

interface ServicesDeps extends HelperDeps {
  readonly store: Store;
  readonly random: Random;
  readonly group: Pick<RaftGroup, 'status'>;
  readonly network: Pick<RpcNetwork, 'dial'>;
  readonly security: TlsIdentitySource;
}

type Checked = Pick<Login, 'prefix' | 'helper'>;

export function registryServices(deps: ServicesDeps): readonly BoundService[] {
  const { store, random } = deps;
  return [
    bindService(LoginCheck, {
      checkLogin: async ({ prefix, helper }, { signal }) => ({
        error: await checkHere({ prefix: registryPrefix(prefix), helper: helperName(helper) }, deps, signal),
      }),
    }),
    bindService(Registries, {
      setLogin: async (request, { signal }) => {
        const login = requestedLogin(request);
        const warnings = await checkEverywhere(login, deps, signal);
        await store.update((tx) => replace(tx, login, random));
        return { prefix: login.prefix, warnings };
      },
      removeLogin: (request) => store.update((tx) => remove(tx, registryPrefix(request.prefix))),
      listLogins: async () => ({ logins: store.view(listed) }),
    }),
  ];
}

function replace(tx: WriteTransaction, login: Login, random: Random): void {
  const old = loginAt(tx, [login.prefix]);
  if (old !== undefined) tx.remove('secret', old.id);
  else if (loginsOf(tx).length >= LOGINS_MAX) {
    const text = `at most ${LOGINS_MAX} logins are allowed; remove one: swarmctl registry logout PREFIX`;
    throw new SwarmError(Code.RESOURCE_EXHAUSTED, text);
  }
  putLogin(tx, random, login);
}

function remove(tx: WriteTransaction, prefix: string): { prefix: string } {
  const login = loginAt(tx, [prefix]);
  if (login === undefined) throw new SwarmError(Code.NOT_FOUND, `no login for ${prefix}; see swarmctl registry ls`);
  tx.remove('secret', login.id);
  return { prefix };
}

function listed(tx: ReadTransaction): RegistryLogin[] {
  const users = Map.groupBy(tx.find('service', by.all()), ({ spec }) => loginForImage(tx, imageOfSpec(spec?.task))?.id);
  return loginsOf(tx).map(({ id, prefix, username, helper, error, updatedAtMs }) =>
    create(RegistryLoginSchema, {
      prefix,
      username,
      helper,
      services: (users.get(id) ?? []).map(({ spec }) => spec?.annotations?.name ?? '').sort(),
      updatedAt: timestampFromMs(updatedAtMs),
      lastError: error,
    }),
  );
}

/** Returns warnings. Throws if no manager can use the login, so that a typing error replaces no good one. */
async function checkEverywhere(login: Checked, deps: ServicesDeps, signal: AbortSignal): Promise<string[]> {
  const { members, memberId } = deps.group.status();
  const results = await Promise.all(
    members.map(async (member) => ({
      name: deps.store.view((tx) => tx.get('node', member.nodeId))?.description?.hostname || member.nodeId,
      error: await (member.raftId === memberId ? checkHere(login, deps, signal) : checkAt(member, login, deps, signal)),
    })),
  );
  const failed = results.filter(({ error }) => error !== '').sort((a, b) => (a.name < b.name ? -1 : 1));
  if (failed.length < members.length)
    return failed.map(({ name, error }) => `pulls may fail while ${name} leads: ${error}`);
  const reasons = [...Map.groupBy(failed, ({ error }) => error)].map(
    ([error, same]) => `${same.map(({ name }) => name).join(', ')}: ${error}`,
  );
  const text = `helper: works on no manager (${reasons.join('; ')}); set it up for the user of swarmd, and log in again`;
  throw invalid(text);
}

async function checkHere(login: Checked, deps: HelperDeps, signal: AbortSignal): Promise<string> {
  return login.helper === '' ? '' : (await askHelper(login, deps, signal)).error;
}

async function checkAt(
  { addr }: GroupMember,
  { prefix, helper }: Checked,
  { network, security }: ServicesDeps,
  signal: AbortSignal,
): Promise<string> {
  using channel = dialManager({ network, identity: security }, addr);
  const timeoutMs = ASK_TIMEOUT_MS + (helper === '' ? 0 : HELPER_TIMEOUT_MS);
  try {
    return (await createClient(LoginCheck, channel).checkLogin({ prefix, helper }, { signal, timeoutMs })).error;
  } catch (error) {
    signal.throwIfAborted();
    if (isSwarmError(error, Code.UNIMPLEMENTED)) return `it runs stock Docker; upgrade or demote it`;
    return helper === '' ? '' : `it could not be asked: ${errorText(error)}`;
  }
}
