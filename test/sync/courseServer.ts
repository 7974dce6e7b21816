import { keyOf } from '../../src/protocol/blocks.js';
import { XmlRpcFault, type ParsedValue, type XmlRpcValue } from '../../src/wire/xmlrpc/index.js';

/** A server of the course: one file map, its blocks, and none of the calls that only ours have. */
export class CourseServer {
  readonly files = new Map<string, XmlRpcValue>();
  readonly blocks = new Map<string, Uint8Array>();
  isFull = false;
  asked = 0;

  readonly dispatch = (method: string, params: ParsedValue[]): XmlRpcValue => {
    const [first, version, hashes] = params;
    this.asked += 1;
    switch (method) {
      case 'surfstore.isLeader':
        return true;
      case 'surfstore.isCrashed':
        return false;
      case 'surfstore.getfileinfomap':
        return this.files;
      case 'surfstore.updatefile':
        this.files.set(first as string, [version as number, hashes as XmlRpcValue]);
        return true;
      case 'surfstore.hasblocks':
        return (first as string[]).filter((hash) => this.blocks.has(hash));
      case 'surfstore.putblock':
        if (this.isFull) throw new XmlRpcFault(1, 'the disk is full');
        this.blocks.set(keyOf(first as Uint8Array), first as Uint8Array);
        return true;
      case 'surfstore.getblock':
        if (!this.blocks.has(first as string)) throw new XmlRpcFault(1, 'no such block');
        return this.blocks.get(first as string) ?? '';
      default:
        throw new XmlRpcFault(1, `there is no ${method}`);
    }
  };
}
