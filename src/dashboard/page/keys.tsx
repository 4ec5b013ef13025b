import type { JSX } from 'preact';
import { useEffect, useLayoutEffect, useRef } from 'preact/hooks';

import { VIEWS } from '../model/route.js';

/** How long `g` waits for the next key. */
const SECOND_KEY_MS = 1_500;

/** Keyboard shortcuts for every view, except while the user types into a field. */
export function useKeys(onHelp: () => void): void {
  useLayoutEffect(() => {
    let prefixMs = 0;
    const onKey = (event: KeyboardEvent): void => {
      if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector('dialog[open]') !== null) return;
      const isTyping = event.target instanceof HTMLInputElement || event.target instanceof HTMLSelectElement;
      if (isTyping) {
        if (event.key === 'Escape') (event.target as HTMLElement).blur();
        if (event.key === 'ArrowDown' && event.target instanceof HTMLInputElement) toFirstRow(event);
        return;
      }
      const isSecond = event.timeStamp - prefixMs < SECOND_KEY_MS;
      prefixMs = event.key === 'g' ? event.timeStamp : 0;
      const view = isSecond ? VIEWS.find(({ key }) => key === event.key) : undefined;
      if (view !== undefined) location.hash = `#/${view.id === 'now' ? '' : view.id}`;
      else if (event.key === '?') onHelp();
      else if (event.key === 't' && location.hash.startsWith('#/map'))
        location.hash = location.hash.replace('map', 'nodes');
      else if (event.key === '/') {
        event.preventDefault();
        document.getElementById('filter')?.focus();
      } else if (event.key === 'ArrowDown' && !isInside(event.target)) toFirstRow(event);
    };
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, []);
}

/** Whether the focused element uses the arrow keys itself. */
function isInside(target: EventTarget | null): boolean {
  return target instanceof Element && target.closest('a, button, table, .log, summary') !== null;
}

function toFirstRow(event: Event): void {
  const first = document.querySelector<HTMLElement>('main tbody tr > :first-child a, main .map');
  if (first === null) return;
  event.preventDefault();
  first.focus();
}

export function Help({ onClose }: { readonly onClose: () => void }): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  useEffect(() => dialog.current?.showModal(), []);
  return (
    <dialog ref={dialog} onClose={onClose} aria-labelledby="help">
      <h2 id="help">Keys</h2>
      <dl class="keys">
        {VIEWS.map(({ id, title, key }) => (
          <Key key={id} keys={['g', key]} does={title} />
        ))}
        <Key keys={['/']} does="filter" />
        <Key keys={['↓', '↑']} does="next and previous row" />
        <Key keys={['Enter']} does="open" />
        <Key keys={['t']} does="the map as a table" />
        <Key keys={['Esc']} does="leave the field or dialog" />
      </dl>
      <p class="quiet">A filter accepts parts of names, and service:web, node:w1, state:failed, label:zone=a.</p>
      <form method="dialog" class="buttons">
        <button type="submit" class="main">
          Close
        </button>
      </form>
    </dialog>
  );
}

function Key({ keys, does }: { readonly keys: readonly string[]; readonly does: string }): JSX.Element {
  return (
    <div>
      <dt>
        {keys.map((key) => (
          <kbd key={key}>{key}</kbd>
        ))}
      </dt>
      <dd>{does}</dd>
    </div>
  );
}
