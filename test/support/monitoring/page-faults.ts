import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

import type { Page } from 'playwright-core';

const require = createRequire(import.meta.url);
const AXE = readFileSync(require.resolve('axe-core/axe.min.js'), 'utf8');

/** Runs in the page. Only long tables may cut off texts, and only a dialog may cover the menu. */
const LAYOUT = `(() => {
  const shown = (selector) => [...document.querySelectorAll(selector)].filter((each) => each.checkVisibility());
  const isCovered = (each) => {
    const { x, y, width, height } = each.getBoundingClientRect();
    return !each.contains(document.elementFromPoint(x + width / 2, y + height / 2));
  };
  const menu = shown('nav a, nav button');
  return [
    ...(menu.length === 0 ? ['no menu'] : []),
    ...(shown('dialog').length > 0 ? [] : menu.filter(isCovered)).map((each) => 'out of reach: ' + each.textContent),
    ...shown('html, dialog, table:not(.long) td')
      .filter((each) => each.scrollWidth > each.clientWidth + 1)
      .map((each) => 'too wide: ' + each.outerHTML.slice(0, 200)),
  ];
})()`;

const VIOLATIONS = `axe.run({ resultTypes: ['violations'] }).then(({ violations }) =>
  violations.map(({ id, nodes }) => id + ': ' + nodes.map(({ html }) => html).join(' ')))`;

/** What does not fit, and the entries of the menu that cannot be pressed. */
export function layoutFaults(page: Page): Promise<readonly string[]> {
  return page.evaluate(LAYOUT);
}

/** The same, and what axe finds. */
export async function pageFaults(page: Page): Promise<readonly string[]> {
  if (await page.evaluate('window.axe === undefined')) await page.evaluate(`${AXE}\n;undefined`);
  return [...(await layoutFaults(page)), ...(await page.evaluate<readonly string[]>(VIOLATIONS))];
}
