import type { JSX } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';

import type { Action, Plan } from '../model/details.js';
import { errorText, Refused, repeated, send } from './api.js';
import { Command } from './parts.js';

const TYPING_MS = 250;

const TOO_EARLY = 'Nothing was done yet: read the plan, and then confirm it.';
const UNCERTAIN = 'The action may have been carried out. Close this dialog, and check before you repeat it.';

/** Shows what an action would do, and the equivalent command, before it is performed. */
export function ActionDialog({
  action: given,
  onClose,
}: {
  readonly action: Action;
  readonly onClose: () => void;
}): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  const [action, setAction] = useState(given);
  const [isBusy, setBusy] = useState(false);
  const [failure, setFailure] = useState<string>();
  const [isUncertain, setUncertain] = useState(false);
  const [accepted, setAccepted] = useState<readonly string[]>([]);
  const { plan, problem, isCurrent, planAgain } = usePlan(action);
  useEffect(() => dialog.current?.showModal(), []);
  const confirm = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (isBusy || isUncertain) return;
    if (problem !== undefined) return planAgain();
    // Otherwise, fast typing could trigger an action that no plan has shown.
    if (plan === undefined || !isCurrent) return setFailure(TOO_EARLY);
    setBusy(true);
    try {
      await send('/do', { action, version: plan.version, lose: accepted.join() });
      dialog.current?.close();
    } catch (error) {
      const wasRefused = error instanceof Refused && error.status < 500;
      setFailure(wasRefused ? error.message : `${errorText(error)}. ${UNCERTAIN}`);
      setUncertain(!wasRefused);
      if (wasRefused) planAgain();
    } finally {
      setBusy(false);
    }
  };
  const canSubmit = (isCurrent || problem !== undefined) && !isBusy && !isUncertain;
  return (
    <dialog ref={dialog} onClose={onClose} aria-labelledby="action">
      <form onSubmit={(event) => void confirm(event)}>
        <h2 id="action">{plan?.title ?? 'Planning'}</h2>
        {action.kind === 'scale' && (
          <label>
            Replicas{' '}
            <input
              type="number"
              min="0"
              max="1000000"
              required
              value={action.replicas}
              onFocus={({ currentTarget }) => currentTarget.select()}
              onInput={({ currentTarget }) => setAction({ ...action, replicas: currentTarget.valueAsNumber })}
            />
          </label>
        )}
        <div class="plan" tabIndex={0} aria-live="polite">
          {plan?.warnings.map((warning) => (
            <p key={warning} class="notice warning">
              {warning}
            </p>
          ))}
          {plan !== undefined && (
            <ul>
              {plan.steps.map((step, at) => (
                <li key={at}>{step}</li>
              ))}
            </ul>
          )}
          {plan?.losses?.map((id) => (
            <label key={id}>
              <input
                type="checkbox"
                required
                checked={accepted.includes(id)}
                onChange={() =>
                  setAccepted(accepted.includes(id) ? accepted.filter((one) => one !== id) : [...accepted, id])
                }
              />{' '}
              Accept the loss of {id.split('@')[0]}
            </label>
          ))}
          {problem !== undefined && <p class="problem">{problem}</p>}
          {failure !== undefined && <p class="problem">{failure}</p>}
        </div>
        {plan !== undefined && (
          <>
            <p class="quiet">Equivalent command:</p>
            <Command text={plan.command} />
          </>
        )}
        <div class="buttons">
          <button type="button" onClick={() => dialog.current?.close()}>
            {isUncertain ? 'Close' : 'Cancel'}
          </button>
          <button type="submit" class="main" autofocus={action.kind !== 'scale'} aria-disabled={!canSubmit}>
            {problem === undefined ? (plan?.title ?? 'Wait') : 'Plan again'}
          </button>
        </div>
      </form>
    </dialog>
  );
}

interface Planned {
  readonly plan?: Plan;
  readonly problem?: string;
  /** The action and the attempt that the plan is for. */
  readonly of?: string;
}

/** Requests a new plan when the action changes, and on request. */
function usePlan(action: Action): Planned & { readonly isCurrent: boolean; readonly planAgain: () => void } {
  const [state, setState] = useState<Planned>({});
  const [attempt, setAttempt] = useState(0);
  const isFirst = useRef(true);
  const asked = JSON.stringify([action, attempt]);
  useEffect(() => {
    const stop = new AbortController();
    const poll = async (): Promise<void> => {
      try {
        const response = await repeated(() => send('/plan', action, stop.signal), stop.signal);
        setState({ plan: (await response.json()) as Plan, of: asked });
      } catch (error) {
        if (!stop.signal.aborted) setState({ problem: errorText(error), of: asked });
      }
    };
    const timer = setTimeout(() => void poll(), isFirst.current ? 0 : TYPING_MS);
    isFirst.current = false;
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [asked]);
  const isCurrent = state.of === asked && state.plan !== undefined;
  return { ...state, isCurrent, planAgain: () => setAttempt(attempt + 1) };
}
