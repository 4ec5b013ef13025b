/** A process that opens the dashboard, in the network of the manager. Requests arrive over its IPC channel. */
import { once } from 'node:events';
import { get, request as send, type IncomingMessage, type OutgoingHttpHeaders } from 'node:http';
import { readdirSync, readFileSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { gunzipSync, gzipSync } from 'node:zlib';

import { chromium, type Browser, type Page } from 'playwright-core';

import { errorText } from '../../src/base/index.js';
import { CHROMIUM, type OpenedFigures, type PageFigures, type PageRequest } from './page-messages.js';
import { medianOf } from '../managers/surroundings.js';

const PAGE = fileURLToPath(new URL('../../../dist/programs/dashboard/', import.meta.url));

/** How long each view stays open. */
const VIEW_MS = 3_000;

const TIMEOUT_MS = 60_000;

const VIEWS = ['map', 'services', 'nodes', 'networks', ''];

/** Rare, because each query takes time of the page. */
const POLL_MS = 300;

/** Chromium's name for a step of a thread. */
const STEP = 'ThreadControllerImpl::RunTask';

const MICROSECONDS_PER_MS = 1_000;

/** An event of Chromium's trace. `tdur` is its processor time in microseconds. */
interface TraceEvent {
  readonly name: string;
  readonly pid: number;
  readonly tid: number;
  readonly tdur?: number;
}

/** Logs in, loads the picture and follows the changes, as a page does in several tabs. */
async function follow(link: string, pages: number): Promise<void> {
  const { origin, hash } = new URL(link);
  const login = send(`${origin}/login`, { method: 'POST', headers: { 'Sec-Fetch-Site': 'same-origin' } });
  login.end(JSON.stringify({ code: hash.replace('#code=', '') }));
  const [{ headers: told }] = (await once(login, 'response')) as [IncomingMessage];
  const headers = { cookie: told['set-cookie']?.[0]?.split(';')[0] ?? '', 'accept-encoding': 'gzip' };
  const open = async (): Promise<void> => {
    const picture = gunzipSync(await buffer(await answerTo(`${origin}/picture`, headers))).toString();
    const { seq } = JSON.parse(picture) as { readonly seq: number };
    const live = await answerTo(`${origin}/live?after=${seq}`, headers);
    live.resume().on('close', () => fail(new Error('the server ended the stream of a page')));
  };
  await Promise.all(Array.from({ length: pages }, open));
}

async function answerTo(url: string, headers: OutgoingHttpHeaders): Promise<IncomingMessage> {
  const [response] = (await once(get(url, { headers }), 'response')) as [IncomingMessage];
  if (response.statusCode !== 200) throw new Error(`${url}: the server answered ${response.statusCode}`);
  return response;
}

/** Tells in a trace which process has the page: Chromium runs pages of its own. */
const MARK = 'dashboard';
const SET_MARK = `performance.mark('${MARK}');`;

/** Runs in the page. Notes when the counts and the verdict appear, which a query from outside would delay. */
const NOTE_FIRST = `new MutationObserver((_, observer) => {
  if (document.querySelectorAll('.counts a').length < 4 || document.querySelector('.verdict.note')) return;
  window.firstMs = performance.now();
  observer.disconnect();
}).observe(document, { childList: true, subtree: true })`;

let opened: { readonly browser: Browser; readonly page: Page } | undefined;

async function open(links: readonly string[]): Promise<OpenedFigures> {
  const browser = await chromium.launch({ executablePath: CHROMIUM, args: ['--no-sandbox'], timeout: TIMEOUT_MS });
  const found: OpenedFigures[] = [];
  for (const link of links) {
    await opened?.page.close();
    const page = await browser.newPage({ viewport: { width: 1280, height: 800 } });
    opened = { browser, page };
    page.setDefaultTimeout(TIMEOUT_MS);
    await page.addInitScript(SET_MARK + NOTE_FIRST);
    const steps = await traced(opened, async () => {
      await page.goto(link);
      // Not a string, because the page forbids code from strings.
      const isShown = (): boolean => 'firstMs' in globalThis;
      await page.waitForFunction(isShown, undefined, { polling: POLL_MS });
    });
    const firstMs = await page.evaluate<number>('window.firstMs');
    found.push({ firstMs, firstCpuMs: sum(steps), stepCpuMs: Math.max(0, ...steps) });
  }
  return { ...medianOf(found), stepCpuMs: Math.max(...found.map(({ stepCpuMs }) => stepCpuMs)) };
}

async function browse(): Promise<PageFigures> {
  if (opened === undefined) throw new Error('no page is open');
  const { page } = opened;
  const longest: (readonly [string, number])[] = [];
  for (const view of VIEWS) {
    const steps = await traced(opened, async () => {
      await page.goto(new URL(`#/${view}`, page.url()).href);
      await page.waitForTimeout(VIEW_MS);
    });
    longest.push([view || 'now', Math.max(0, ...steps)]);
  }
  const startMs = performance.now();
  const idle = await traced(opened, () => page.waitForTimeout(VIEW_MS));
  const openMs = performance.now() - startMs;
  const [slowest, stepCpuMs] = longest.toSorted(([, a], [, b]) => b - a)[0] ?? ['', 0];
  const heapMb = (await page.evaluate<number>('performance.memory.usedJSHeapSize')) / 1e6;
  await opened.browser.close();
  return { stepCpuMs, slowest, openShare: sum(idle) / openMs, heapMb, packedKb: packedBytes() / 1e3 };
}

/** The processor times of the steps of the page's main thread meanwhile, in milliseconds. */
async function traced(
  { browser, page }: NonNullable<typeof opened>,
  act: () => Promise<void>,
): Promise<readonly number[]> {
  await browser.startTracing(page, { categories: ['toplevel', 'blink.user_timing'] });
  await page.evaluate(SET_MARK);
  await act();
  const trace = JSON.parse((await browser.stopTracing()).toString()) as { readonly traceEvents: readonly TraceEvent[] };
  const marks = trace.traceEvents.filter(({ name }) => name === MARK);
  if (marks.length === 0) throw new Error('the trace does not tell which process has the page');
  return trace.traceEvents
    .filter(({ name, pid, tid }) => name === STEP && marks.some((mark) => mark.pid === pid && mark.tid === tid))
    .map(({ tdur = 0 }) => tdur / MICROSECONDS_PER_MS);
}

function sum(steps: readonly number[]): number {
  return steps.reduce((total, step) => total + step, 0);
}

function packedBytes(): number {
  return readdirSync(PAGE).reduce((sum, name) => sum + gzipSync(readFileSync(`${PAGE}/${name}`)).length, 0);
}

async function answer(asked: PageRequest): Promise<object> {
  if (asked.kind === 'open') return open(asked.links);
  if (asked.kind === 'browse') return browse();
  await follow(asked.link, asked.pages);
  return {};
}

function fail(error: unknown): void {
  process.stderr.write(`pages: ${errorText(error)}\n`);
  process.exit(1);
}

process.on('message', (asked: PageRequest) => {
  answer(asked).then((value) => process.send?.(value), fail);
});
process.on('disconnect', () => process.exit(0));
process.on('SIGTERM', () => process.exit(0));
