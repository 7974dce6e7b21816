/**
 * Asks the server of this page, at a path beside it. `fetch` refuses relative paths on a page that was opened as
 * `http://user:token@host/ui/`; the browser remembers that token, and sends it by itself.
 */
export function request(path: string, options?: RequestInit): Promise<Response> {
  return fetch(new URL(path, location.origin + location.pathname), options);
}
