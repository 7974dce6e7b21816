import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { root } from '../../lab/cluster/program.js';

/** A schema of docs/openapi.yaml, as far as it is turned into lines. */
interface Schema {
  readonly $ref?: string;
  readonly type?: string;
  readonly nullable?: boolean;
  readonly enum?: readonly unknown[];
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
  readonly oneOf?: readonly Schema[];
}

type Content = Readonly<Record<string, { readonly schema: Schema }>>;

interface Parameter {
  readonly name: string;
  readonly in: string;
  readonly required?: boolean;
  readonly schema: Schema & { readonly default?: unknown };
}

interface Operation {
  readonly parameters?: readonly Parameter[];
  readonly requestBody?: { readonly content: Content };
  readonly responses: Readonly<Record<string, { readonly content?: Content }>>;
}

const METHODS: readonly string[] = ['get', 'put', 'post', 'delete'];

/** Only `surfstore blocks` calls them, and changes with them. */
const OF_OUR_COMMANDS: readonly string[] = ['/blocks', '/blocks/collection', '/blocks/history'];

/**
 * The routes with their parameters, statuses and the members of JSON bodies, from docs/openapi.yaml, which the tests of
 * the routes check against servers.
 */
export function routeLines(): string[] {
  const description = new Description(
    parse(readFileSync(join(root, 'docs', 'openapi.yaml'), 'utf8')) as OpenApi,
  );
  return description.lines();
}

interface OpenApi {
  readonly paths: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
}

class Description {
  constructor(private readonly document: OpenApi) {}

  lines(): string[] {
    const paths = Object.entries(this.document.paths).filter(([path]) => !OF_OUR_COMMANDS.includes(path));
    return paths.flatMap(([path, item]) => {
      const shared = (item['parameters'] ?? []) as readonly Parameter[];
      return METHODS.filter((method) => method in item).flatMap((method) =>
        this.operation(`${method.toUpperCase()} ${path}`, item[method] as Operation, shared),
      );
    });
  }

  private operation(route: string, operation: Operation, shared: readonly Parameter[]): string[] {
    const parameters = [...shared, ...(operation.parameters ?? [])]
      .map((parameter) => this.resolved(parameter))
      .filter((parameter) => parameter.in !== 'path');
    const needed = parameters.filter(({ required }) => required === true).map(({ name }) => name);
    return [
      `${route}${needed.length === 0 ? '' : ` needs ${needed.sort().join(', ')}`}`,
      ...parameters.flatMap((parameter) => parameterLines(route, parameter)),
      ...this.body(`${route} takes`, operation.requestBody?.content, true),
      ...Object.entries(operation.responses).flatMap(([status, response]) => {
        const { content } = this.resolved(response);
        const answer = `${route} answers ${status}`;
        return content === undefined ? [answer] : this.body(answer, content, false);
      }),
    ];
  }

  private body(path: string, content: Content | undefined, isRequest: boolean): string[] {
    return Object.entries(content ?? {}).flatMap(([type, { schema }]) => [
      `${path} ${type}`,
      ...(type === 'application/json' ? this.members(`${path} ${type} `, schema, isRequest) : []),
    ]);
  }

  /**
   * A line for each member, each type that it may have and each word that it may be. Those that a request must have are in
   * one line, since one more would break the programs that send it.
   */
  private members(path: string, given: Schema, isRequest: boolean): string[] {
    const schema = this.resolved(given);
    const { type, nullable, enum: words, required = [], properties, items, oneOf } = schema;
    if (oneOf !== undefined) return oneOf.flatMap((one) => this.members(path, one, isRequest));
    if (items !== undefined) return this.members(`${path}[]`, items, isRequest);
    const own = Object.entries(properties ?? {}).flatMap(([name, member]) =>
      this.members(`${path}.${name}${required.includes(name) ? '' : '?'}`, member, isRequest),
    );
    if (own.length > 0) return [...(isRequest ? [needsLine(path, required)] : []), ...own];
    const types = words?.map((word) => JSON.stringify(word)) ?? [type ?? 'any value'];
    return [...types, ...(nullable === true ? ['null'] : [])].map((text) => `${path}: ${text}`);
  }

  private resolved<T extends object>(given: T): T {
    if (!('$ref' in given)) return given;
    const names = String(given.$ref).split('/').slice(1);
    const found = names.reduce<unknown>((at, name) => (at as Record<string, unknown>)[name], this.document);
    return this.resolved(found as T);
  }
}

function needsLine(path: string, required: readonly string[]): string {
  return `${path.trimEnd()} needs ${[...required].sort().join(', ') || 'no member'}`;
}

function parameterLines(route: string, { name, in: place, schema }: Parameter): string[] {
  const text = `${route} takes ${place === 'query' ? `?${name}=` : `the header ${name}`}`;
  const separator = place === 'query' ? '' : ': ';
  if (schema.enum !== undefined)
    return schema.enum.map(
      (word) => `${text}${separator}${String(word)}${word === schema.default ? ', the default' : ''}`,
    );
  return [`${text}${schema.default === undefined ? '' : `, by default ${JSON.stringify(schema.default)}`}`];
}
