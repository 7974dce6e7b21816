import { InputError } from '../../protocol/inputError.js';
import type {
  CheckedArgumentOf,
  OperationName,
  ResultOf,
  Operation,
  OPERATIONS,
} from '../../protocol/operations/operations.js';
import type { RequestContext } from './context.js';

type ServedBy<Service> = {
  [Name in OperationName]: (typeof OPERATIONS)[Name]['service'] extends Service ? Name : never;
}[OperationName];

/** What runs the operations of `protocol/operations` that name this service. The file of each service has that table. */
export type Handlers<Service extends Operation['service']> = {
  readonly [Name in ServedBy<Service>]: (
    argument: CheckedArgumentOf<Name>,
    context: RequestContext,
  ) => Promise<ResultOf<Name>>;
};

/** The names that the members `prefix` and `name` select. @throws InputError */
export function selectNames(prefix: string, name: string | undefined): { prefix: string; isExact?: true } {
  if (name === undefined) return { prefix };
  if (prefix !== '') throw new InputError('give either "prefix" or "name", not both');
  return { prefix: name, isExact: true };
}
