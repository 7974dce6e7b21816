/** What precedes a port: the host of an address, also in a pair such as `('localhost', 9001)`, or the tag of an XML-RPC value. */
const HOST = String.raw`(?:localhost|127\.0\.0\.\d{1,3})['",: ]{1,4}`;
const TAG = '<(?:value|string|int|i4|i8)>';
/** What surrounds a whole value or key in JSON text, such as `{"sender": 9001}`. XML or an outer string may escape its quotes. */
const QUOTE = String.raw`(?:\\?["']|&quot;|&apos;|&#34;)`;
const JSON_BEFORE = String.raw`(?:${QUOTE} ?:|[[{(,])[ \n]{0,16}${QUOTE}?`;
const JSON_AFTER = String.raw`["'&\\,}\])\n]`;
const PORT = new RegExp(
  String.raw`(?=\d{5})(?:(?<=${HOST})\d{5}(?!\d)|(?<=${TAG})\d{5}(?=<)|(?<=${JSON_BEFORE})\d{5}(?=${JSON_AFTER}))`,
  'g',
);
const UNFINISHED_PORT = new RegExp(String.raw`(?<=${HOST})\d{1,4}$|(?<=${TAG})\d{1,5}$`);
const UNFINISHED_PORT_IN_JSON = new RegExp(String.raw`${UNFINISHED_PORT.source}|(?<=${JSON_BEFORE})\d{1,5}$`);
const CONTEXT_CHARS = 40;

/**
 * Each server's config file has other ports, so a server that uses addresses as names would be a stranger to its peers. Like
 * a NAT, this replaces the sender's ports by those that the receiver knows, in one direction of one connection. All ports
 * have five digits, so a message keeps its length.
 */
export class AddressTranslator {
  private readonly ports: ReadonlyMap<string, string>;
  /** The end of what was forwarded. */
  private context = '';
  /** The digits with which the last chunk ended, if the next one may complete them to a port. */
  private withheld = '';
  /** Without a bracket there is no JSON, and digits after a comma may end a message such as `vote,1`. */
  private hasSeenBracket = false;

  /** Both lists are by server. */
  constructor(senderPorts: readonly number[], receiverPorts: readonly number[]) {
    this.ports = new Map(senderPorts.map((port, id) => [String(port), String(receiverPorts[id] ?? port)]));
  }

  /** Returns the bytes to forward in place of this chunk. */
  translate(chunk: Buffer): Buffer {
    const { context, ports } = this;
    const text = context + this.withheld + chunk.toString('latin1');
    this.hasSeenBracket ||= /[[{]/.test(text);
    const unfinished = this.hasSeenBracket ? UNFINISHED_PORT_IN_JSON : UNFINISHED_PORT;
    const digits = unfinished.exec(text.slice(-CONTEXT_CHARS))?.[0] ?? '';
    const mayBePort = [...ports.keys()].some((port) => port.startsWith(digits));
    this.withheld = mayBePort && digits.length <= text.length - context.length ? digits : '';
    const complete = text.slice(0, text.length - this.withheld.length);
    this.context = complete.slice(-CONTEXT_CHARS);
    const translated = complete.replace(PORT, (port) => ports.get(port) ?? port);
    return Buffer.from(translated.slice(context.length), 'latin1');
  }
}
