import { AddressError, parseAddress } from '../../../config/address.js';
import { addressOf } from '../../../wire/net/connections.js';
import type { MemberService } from '../../service/memberService.js';
import { invalidParams, method, type Method, type Parameter } from './method.js';
import { flag, optional, serverId, text, wholeNumber } from './validate.js';
import { struct } from './statusXml.js';

const CHANGE_HELP =
  'The index is that of the configuration that members has returned. True once the change is committed, or if it ' +
  'had been made already. On the leader only.';

/** The methods that list and change the members of the cluster. */
export function memberMethods(service: MemberService): Method[] {
  const addressMethod = (kind: 'add' | 'move', help: string): Method => ({
    isAudited: true,
    ...method(
      `surfstore.${kind}Member`,
      'peer',
      [wholeNumber('index'), serverId('id'), serverAddress('address')],
      'boolean',
      `${help} ${CHANGE_HELP}`,
      ([index, id, address], context) =>
        service.setAddress({ kind, id, address }, index, context).then(() => true),
    ),
  });
  return [
    method(
      'surfstore.members',
      'status',
      [optional(flag('checkBlocks'))],
      'struct',
      'The members of the cluster according to the log of this server, and the index of that configuration. With ' +
        'checkBlocks the server first looks for blocks that it should have and lacks.',
      async ([checksBlocks = false], context) => {
        const listing = await service.list(checksBlocks, context);
        const members = listing.members.map((member) => struct({ ...member }));
        return struct({ ...listing, leader: listing.leader ?? -1, members });
      },
    ),
    method(
      'surfstore.init',
      'operate',
      [],
      'boolean',
      'Lets a server that waits with --join take part in the bootstrap of a new cluster; false if it is not waiting. ' +
        'Refused unless all servers of its cluster file answer, and have empty data directories.',
      (_args, context) => service.init(context),
    ),
    addressMethod('add', 'Adds a server at HOST:PORT as a learner, which is promoted when it has caught up.'),
    addressMethod('move', 'Records that a member now runs at HOST:PORT.'),
    method(
      'surfstore.removeMember',
      'operate',
      [wholeNumber('index'), serverId('id'), flag('acceptLoss')],
      'boolean',
      'Removes a member. Without acceptLoss it is refused while that member may have the only copy of a block. A ' +
        `leader that is asked to remove itself transfers leadership and answers notLeader. ${CHANGE_HELP}`,
      ([index, id, acceptsLoss], context) => service.remove(id, index, acceptsLoss, context).then(() => true),
    ),
  ];
}

/** `HOST:PORT`, by the rules of the cluster file. */
function serverAddress(name: string): Parameter<string> {
  const given = text(name);
  return {
    ...given,
    check: (value) => {
      const address = given.check(value);
      if (address.length > ADDRESS_CHARS_MAX)
        throw invalidParams(`${name} must have at most ${ADDRESS_CHARS_MAX} characters`);
      try {
        return addressOf(parseAddress(address));
      } catch (error) {
        throw error instanceof AddressError ? invalidParams(`${name}: ${error.message}`) : error;
      }
    },
  };
}

/** The longest DNS name, with a port. */
const ADDRESS_CHARS_MAX = 260;
