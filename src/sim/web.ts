import { aborted, refusal } from '../base/index.js';
import type { HttpPost, HttpPoster } from '../features/alerts/manager/index.js';
import type { CredentialHelpers } from '../features/logins/model/index.js';
import { SimInternet } from './internet.js';

/** The web servers that managers send alerts to, and get tokens for registries from. */
export class SimWeb {
  /** Every request, with the name of its machine and its answer. */
  readonly posts: (HttpPost & { readonly from: string; readonly status: number | 'hang' })[] = [];
  readonly internet = new SimInternet();
  answer: (request: HttpPost) => number | 'hang' = () => 200;
  /** The credential helpers of a machine. By default it has none. */
  helpers: (machine: string) => CredentialHelpers['get'] = () => () => Promise.reject(refusal('is not installed'));

  helpersOf(machine: string): CredentialHelpers {
    return { get: (...args) => this.helpers(machine)(...args) };
  }

  posterOf(from: string): HttpPoster {
    return {
      post: async (request, signal) => {
        const status = this.answer(request);
        this.posts.push({ ...request, from, status });
        if (status !== 'hang') return status;
        await aborted(signal);
        throw signal.reason;
      },
    };
  }
}
