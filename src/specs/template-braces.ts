/** The template that yields two braces. In a variable of a spec, `{{` itself would begin a template. */
export const ESCAPED_BRACES = '{{"{{"}}';

export function withEscapedBraces(text: string): string {
  return text.replaceAll('{{', ESCAPED_BRACES);
}

export function withPlainBraces(text: string): string {
  return text.replaceAll(ESCAPED_BRACES, '{{');
}
