/**
 * Sends a request to the server of this page, at a path relative to the page. `fetch` refuses relative paths on a page
 * that was opened as `http://user:token@host/ui/`. The browser remembers that token and keeps sending it.
 */
export function request(path: string, options?: RequestInit): Promise<Response> {
  return fetch(new URL(path, location.origin + location.pathname), options);
}
