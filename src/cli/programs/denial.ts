import { ClientError } from '../../client/index.js';
import { shown } from '../../config/savedText.js';
import { CommandError } from '../shared/command.js';

/** Names the flag that needs the key, if the cluster has denied access. Any other error is returned as it is. */
export function explainDenial(error: unknown, flag: string, key: string, advice = ''): unknown {
  if (!(error instanceof ClientError) || error.code !== 'denied') return error;
  return new CommandError(`${flag} needs the permission to write ${shown(key)}: ${error.message}${advice}`);
}
