import { userInfo } from 'node:os';

/** The user of a container may have no entry in /etc/passwd. */
export function ownAccount(): { readonly uid: number; readonly username: string; readonly homedir: string } {
  try {
    return userInfo();
  } catch {
    const uid = process.getuid?.() ?? -1;
    return { uid, username: String(uid), homedir: '/' };
  }
}
