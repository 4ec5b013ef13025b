/** The engine that has the image. */
export interface ImageSource extends Disposable {
  json<T>(
    request: { readonly method: 'GET'; readonly path: string; readonly headers?: Readonly<Record<string, string>> },
    signal: AbortSignal,
  ): Promise<T>;
  stream(request: { readonly method: 'GET'; readonly path: string }, signal: AbortSignal): AsyncIterable<Uint8Array>;
}
