import { render } from 'preact';

import { App } from './app.js';
import { ask, errorText, send } from './api.js';

const CODE = /^#code=(.+)$/;

/** Exchanges the code in the link for a session. The code works only once, so it is removed from the address first. */
async function enter(): Promise<string | undefined> {
  const code = CODE.exec(location.hash)?.[1];
  if (code === undefined) return undefined;
  history.replaceState(null, '', '/');
  try {
    await send('/login', { code });
    return undefined;
  } catch (error) {
    // A browser that has used the link before is still logged in.
    return ask('/viewer').then(
      () => undefined,
      () => errorText(error),
    );
  }
}

async function start(): Promise<void> {
  const page = document.getElementById('page');
  if (page === null) return;
  render(<App refusal={await enter()} />, page);
}

addEventListener('hashchange', () => {
  // A user may open a new link in a tab with an old session.
  if (CODE.test(location.hash)) location.reload();
});
void start();
