import { hash } from 'node:crypto';

/** The SHA-256 of a token, in lowercase hexadecimal. */
export function digestOfToken(token: string): string {
  return hash('sha256', token, 'hex');
}
