import { isInternalSecret } from '../../../api/index.js';
import {
  canceled,
  LinkedController,
  NEVER,
  orAborted,
  reportBug,
  sleep,
  WakeUp,
  within,
  type Component,
  type FeatureLog,
  type Isolation,
  type Random,
} from '../../../base/index.js';
import { runReconciler, type ReconcilerDeps } from '../../../store/index.js';
import {
  loginForImage,
  loginsOf,
  putLogin,
  registryAuthOf,
  type RegistryCredentials,
  type StoredLogin,
} from '../model/index.js';
import { askHelper, HELPER_TIMEOUT_MS, type HelperAnswer, type HelperDeps } from './ask-helper.js';
import { resumedUpdates } from './resumed-updates.js';

/** How often a token is renewed. Registries' tokens last an hour or more. */
const RENEW_MS = 5 * 60_000;
const RETRY_MS = 30_000;
const WAIT_MS_MAX = 2 * HELPER_TIMEOUT_MS;

/** Polling interval for paused updates, while there are logins. */
const POLL_MS = 5_000;

type KeeperDeps = ReconcilerDeps & HelperDeps & { readonly random: Random; readonly log: FeatureLog };

interface Token {
  /** The last error and the last credentials; undefined until the helper has ended once. */
  answer?: HelperAnswer;
  readonly answered: PromiseWithResolvers<void>;
  waiting?: Promise<void>;
  renewal?: { readonly stop: LinkedController; readonly ended: Promise<void> };
}

/** Gives out credentials. On the leader it renews tokens before tasks need them, and keeps them in memory only. */
export class LoginKeeper implements Component {
  readonly #deps: KeeperDeps;
  /** By the id of the login. */
  readonly #tokens = new Map<string, Token>();
  readonly #wakeUp = new WakeUp();

  constructor(deps: KeeperDeps) {
    this.#deps = deps;
  }

  /** For the leader. Returns a promise until the helper has ended once; ask again when it resolves. */
  credentialsOf(login: StoredLogin): RegistryCredentials | Promise<void> | undefined {
    if (login.helper === '') return login;
    const token = this.#tokenOf(login);
    const { answer, answered } = token;
    if (answer !== undefined) return answer.credentials;
    // All assignments of a node may wait for this, so it must end even if the renewal has failed.
    token.waiting ??= within(this.#deps.clock, WAIT_MS_MAX, NEVER, () => answered.promise).catch(() => {
      token.answer ??= { error: 'the credential helper has not answered' };
    });
    return token.waiting;
  }

  /** The `X-Registry-Auth` header for an image, on any manager. Followers run the helper each time. */
  async authFor(image: string, signal: AbortSignal): Promise<string | undefined> {
    const login = this.#deps.store.view((tx) => loginForImage(tx, image));
    if (login === undefined) return undefined;
    if (login.helper === '') return registryAuthOf(login, image);
    const { credentials } = this.#tokens.get(login.id)?.answer ?? (await askHelper(login, this.#deps, signal));
    return credentials && registryAuthOf(credentials, image);
  }

  async run(signal: AbortSignal): Promise<void> {
    try {
      await runReconciler(
        () => ({
          tables: ['secret'],
          filter: ({ object }) => isInternalSecret(object),
          observe: () => undefined,
          act: (_pace, isolation) => this.#act(isolation, signal),
        }),
        { ...this.#deps, wakeUp: this.#wakeUp },
        signal,
      );
    } finally {
      await this.#keepOnly([]);
    }
  }

  async #act(isolation: Isolation, signal: AbortSignal): Promise<number | undefined> {
    const { store, clock, random } = this.#deps;
    const logins = store.view(loginsOf);
    await this.#keepOnly(logins);
    if (logins.length === 0) return undefined;
    for (const login of logins) if (login.helper !== '') this.#startRenewal(login, signal);
    const written = store.update((tx) => {
      // Stored, so that every manager has the finding.
      for (const login of loginsOf(tx)) {
        const { error } = this.#tokens.get(login.id)?.answer ?? login;
        if (error !== login.error) putLogin(tx, random, { ...login, error });
      }
    });
    await orAborted(written, signal);
    for (const service of store.view((tx) => resumedUpdates(tx, clock.nowMs()))) {
      await isolation.run(service.id, async () => {
        await orAborted(
          store.update((tx) => tx.update('service', service)),
          signal,
        );
        this.#deps.log.info({ 'service.id': service.id }, 'resumed an update that lacked a registry login');
      });
    }
    return clock.monotonicMs() + POLL_MS;
  }

  #tokenOf({ id }: StoredLogin): Token {
    const token = this.#tokens.get(id) ?? { answered: Promise.withResolvers() };
    this.#tokens.set(id, token);
    return token;
  }

  #startRenewal(login: StoredLogin, signal: AbortSignal): void {
    const token = this.#tokenOf(login);
    if (token.renewal !== undefined) return;
    const stop = new LinkedController(signal);
    token.renewal = {
      stop,
      ended: this.#renew(login, token, stop.signal).catch((error: unknown) => {
        reportBug(this.#deps.log, error);
        stop[Symbol.dispose]();
        delete token.renewal;
      }),
    };
  }

  /** Rejects when the signal aborts. */
  async #renew(login: StoredLogin, token: Token, signal: AbortSignal): Promise<never> {
    for (;;) {
      const answer = await askHelper(login, this.#deps, signal);
      const { error } = answer;
      if (error !== '' && error !== token.answer?.error) {
        this.#deps.log.warn({ prefix: login.prefix, error }, 'cannot renew the login for a registry, will retry');
      }
      token.answer = { ...token.answer, ...answer };
      token.answered.resolve();
      this.#wakeUp.notify();
      await sleep(this.#deps.clock, error === '' ? RENEW_MS : RETRY_MS, signal);
    }
  }

  async #keepOnly(logins: readonly StoredLogin[]): Promise<void> {
    const gone = [...this.#tokens].filter(([id]) => !logins.some((login) => login.id === id));
    for (const [id, { answered, renewal }] of gone) {
      this.#tokens.delete(id);
      answered.resolve();
      renewal?.stop.abort(canceled('the renewal of a login'));
      await renewal?.ended;
    }
  }
}
