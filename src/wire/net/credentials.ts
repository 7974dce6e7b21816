/** A caller's token, and the servers that it trusts. Each is asked anew, so it may change at any time. */
export interface Credentials {
  /** The token of the next request; undefined for none. */
  readonly token?: (() => string | undefined) | undefined;
  /** The authorities, in PEM, that the next connection trusts. With it connections use TLS. */
  readonly ca?: (() => string) | undefined;
  /**
   * With it, a server that answers the handshake in plain HTTP is called without TLS, and this is told its address. A
   * certificate that is not trusted is never a reason to do so.
   */
  readonly onPlain?: ((address: string) => void) | undefined;
}

/** For a caller that has sent its token without TLS to a server that requires TLS. */
export const TOKEN_EXPOSED = 'the token was exposed in plain text: rotate it';

/** Whether the text fits into the header Authorization. */
export function canBeToken(text: string): boolean {
  return /^[\x21-\x7e]+$/.test(text);
}

/** The text with `***` in place of the user and password of each URL in it, also of a URL that lacks its scheme. */
export function redactUrls(text: string): string {
  return text.replaceAll(
    /(?<=:\/\/)(?:(?!:\/\/)\S)+@|(?<![^\s"'])[^\s"'/@:]*:(?!\/\/)\S+@(?=[\w.[\]:-]+:\d)/g,
    '***@',
  );
}
