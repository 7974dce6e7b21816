import { kvMethods } from './kvMethods.js';
import { leaseMethods } from './leaseMethods.js';
import { lockMethods, electionMethods } from './lockMethods.js';
import type { EtcdParts, EtcdMethod } from './method.js';
import { WatchStream } from './watchStream.js';

/** The methods that work on keys. The first of their calls turns on the history. */
export function keyMethods(parts: EtcdParts): EtcdMethod[] {
  const watch: EtcdMethod = {
    name: 'Watch/Watch',
    paths: ['watch'],
    needs: 'prefix read',
    open: (outlet, context) => new WatchStream(parts, outlet, context),
  };
  const methods = [
    ...kvMethods(parts),
    watch,
    ...leaseMethods(parts),
    ...lockMethods(parts),
    ...electionMethods(parts),
  ];
  return methods.map((method) => supervised(method, parts));
}

function supervised(method: EtcdMethod, { ranges, watches }: EtcdParts): EtcdMethod {
  if ('run' in method)
    return {
      ...method,
      run: (request, context) => {
        watches.requireServing(context.requiresLeader);
        return ranges.isEnabled
          ? method.run(request, context)
          : ranges.enable(context).then(() => method.run(request, context));
      },
    };
  return {
    ...method,
    open: (outlet, context) => {
      context.caller.onHangUp(watches.supervise(context.requiresLeader, (error) => outlet.end(error)));
      const inlet = method.open(outlet, context);
      return {
        receive: (request) =>
          ranges.isEnabled
            ? inlet.receive(request)
            : ranges.enable(context).then(() => inlet.receive(request)),
        end: () => inlet.end?.(),
        drained: () => inlet.drained?.(),
      };
    },
  };
}
