import { FitAddon } from '@xterm/addon-fit';
import { Terminal } from '@xterm/xterm';

import type { TerminalEvent, TerminalSize } from '../model/terminal.js';
import { Refused, send } from './api.js';
import { KeySender } from './key-sender.js';

const SCROLLBACK_LINES = 5_000;

/** After this much output the page waits for the screen. Each wait costs a timer, so not after each piece. */
const UNDRAWN_MAX = 256 * 1024;

const CONNECTED = 'Connected. Shift-Escape leaves the terminal.';
const LOST = 'the connection to the dashboard was lost';

/** The address holds no command, so that no link can run one. */
async function start(): Promise<void> {
  const task = new URLSearchParams(location.search).get('task') ?? '';
  part('task').setAttribute('href', `/#/tasks/${encodeURIComponent(task)}`);
  part('again').addEventListener('click', () => location.reload());
  const terminal = openScreen();
  const reason = await runShell(terminal, task).catch(reasonOf);
  terminal.options.disableStdin = true;
  showEnd(reason);
}

function openScreen(): Terminal {
  const terminal = new Terminal({
    fontFamily: getComputedStyle(document.body).getPropertyValue('--mono'),
    fontSize: 14,
    scrollback: SCROLLBACK_LINES,
    minimumContrastRatio: 4.5,
    // What a task prints stays text.
    linkHandler: { activate: () => undefined },
  });
  const fit = new FitAddon();
  terminal.loadAddon(fit);
  terminal.open(part('screen'));
  fit.fit();
  new ResizeObserver(() => fit.fit()).observe(part('screen'));
  // Tab belongs to the shell.
  terminal.attachCustomKeyEventHandler((event) => {
    if (event.key !== 'Escape' || !event.shiftKey) return true;
    event.preventDefault();
    part('task').focus();
    return false;
  });
  terminal.focus();
  return terminal;
}

/** Returns why it has ended. */
async function runShell(terminal: Terminal, task: string): Promise<string> {
  const size = (): TerminalSize => ({ rows: terminal.rows, columns: terminal.cols });
  const keys = new KeySender(size, (error) => {
    // The output may still bring a better reason.
    if (isOpen()) showEnd(reasonOf(error));
  });
  const type = (bytes: string): void => {
    if (isOpen()) showStatus(keys.add(bytes) ? CONNECTED : 'Too much to paste: use swarmctl task cp.');
  };
  terminal.onData((text) =>
    type(Array.from(new TextEncoder().encode(text), (byte) => String.fromCharCode(byte)).join('')),
  );
  terminal.onBinary(type);
  terminal.onResize(() => isOpen() && keys.add(''));
  let undrawn = 0;
  for await (const [event, text] of eventsOf(await send('/terminal', { task, ...size() }))) {
    if (event === 'end' || event === 'closed') return text;
    if (event === 'title') {
      part('task').textContent = text;
      document.title = `${text} · Terminal`;
    } else if (event === 'open') {
      keys.start(text);
      showStatus(CONNECTED);
    } else {
      terminal.write(bytesOf(text));
      undrawn += text.length;
      if (undrawn < UNDRAWN_MAX) continue;
      await new Promise<void>((resolve) => terminal.write(new Uint8Array(), resolve));
      undrawn = 0;
    }
  }
  return LOST;
}

/** EventSource can neither POST nor slow the sender down. */
async function* eventsOf({ body }: Response): AsyncGenerator<readonly [TerminalEvent, string]> {
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = '';
  for (let read = await reader?.read(); read?.done === false; read = await reader?.read()) {
    const blocks = (rest + read.value).split('\n\n');
    rest = blocks.pop() ?? '';
    for (const block of blocks) {
      const [, event, data] = /^event: (\w+)\ndata: (.*)$/s.exec(block) ?? [];
      if (data !== undefined) yield [event as TerminalEvent, JSON.parse(data) as string];
    }
  }
}

function bytesOf(base64: string): Uint8Array {
  const text = atob(base64);
  return new Uint8Array(text.length).map((_, at) => text.charCodeAt(at));
}

function reasonOf(error: unknown): string {
  return error instanceof Refused ? error.message : LOST;
}

function isOpen(): boolean {
  return !part('status').classList.contains('over');
}

function showStatus(text: string): void {
  // Screen readers announce each assignment.
  if (part('status').textContent !== text) part('status').textContent = text;
}

function showEnd(reason: string): void {
  showStatus(`Closed: ${reason}`);
  part('status').classList.add('over');
  part('again').hidden = false;
}

function part(id: 'task' | 'status' | 'again' | 'screen'): HTMLElement {
  return document.getElementById(id) as HTMLElement;
}

void start();
