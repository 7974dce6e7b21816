import { MetadataClient } from '../../client/calls/metadataClient.js';
import { type ClientFlags, withClientOf } from './command.js';

export function withMetadataClient(
  config: string,
  flags: ClientFlags,
  action: (client: MetadataClient) => Promise<void>,
): Promise<void> {
  return withClientOf(MetadataClient, config, flags, ({ client }) => action(client));
}
