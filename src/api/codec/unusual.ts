/** Generated code handles only the usual forms of messages. With this error it leaves one to the library. */
export function unusual(): Error {
  return new RangeError('an unusual message');
}
