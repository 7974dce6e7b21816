import { readlinkSync } from 'node:fs';

/** A POSIX shell redirects the descriptors up to 9. */
const REDIRECTABLE = 10;
/** The other end of each of Node's own pipes is below this. */
const INSPECTED = 20;

/**
 * The `stdio` of a child that inherits redirections such as `3>log`, on Linux. Node marks them close-on-exec at startup,
 * and fills the free low numbers with its own descriptors, which are anonymous inodes and both ends of pipes.
 */
export function inheritedDescriptors(): (number | 'ignore')[] {
  const targets = Array.from({ length: INSPECTED }, (_, descriptor) => targetOf(descriptor));
  const isOwn = (target: string): boolean =>
    target.startsWith('anon_inode:') ||
    (target.startsWith('pipe:') &&
      targets.indexOf(target) > 2 &&
      targets.indexOf(target) !== targets.lastIndexOf(target));
  return targets
    .slice(0, REDIRECTABLE)
    .map((target, descriptor) =>
      descriptor > 2 && (target === '' || isOwn(target)) ? 'ignore' : descriptor,
    );
}

function targetOf(descriptor: number): string {
  try {
    return readlinkSync(`/proc/self/fd/${descriptor}`);
  } catch {
    return '';
  }
}
