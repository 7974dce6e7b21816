export interface Case {
  readonly name: string;
  readonly client: string;
  /** Undefined if no other client has the feature. */
  readonly counterpart: string | undefined;
  readonly feature: string;
  readonly bytes: number;
  readonly tasks: number;
  readonly isCold: boolean;
}

/** Each feature with the sizes of its small and its large values. */
const SIZES = {
  set: [200, 100_000],
  get: [200, 100_000],
  list: [200, 4_000],
  swap: [200, 100_000],
  watch: [200, 100_000],
  file: [200, 1_000_000],
  lease: [0],
  lock: [0],
};
const FEATURES = Object.keys(SIZES);
const KEY_FEATURES = FEATURES.filter((feature) => feature !== 'file');

/** For each client its features, and those that its counterpart has too. */
const CLIENTS = new Map([
  ['typescript', { counterpart: 'etcd3', features: FEATURES, shared: KEY_FEATURES, tasks: 1 }],
  ['python', { counterpart: 'python-etcd3', features: FEATURES, shared: KEY_FEATURES, tasks: 1 }],
  ['asyncio', { counterpart: 'aiohttp', features: FEATURES, shared: ['set', 'get'], tasks: 50 }],
  [
    'command',
    {
      counterpart: 'etcdctl',
      features: ['set', 'get', 'list', 'start'],
      shared: [...KEY_FEATURES, 'start'],
      tasks: 1,
    },
  ],
]);

/** @param cases each as `CLIENT FEATURE BYTES TASKS`, of which the end may be omitted to select all that begin so */
export function casesOf({
  cases,
  cold = false,
}: {
  readonly cases?: readonly string[];
  readonly cold?: boolean;
}): Case[] {
  const all = [...CLIENTS].flatMap(([client, { features, tasks }]) =>
    features.flatMap((feature) => {
      const sizes = (SIZES as Partial<Record<string, number[]>>)[feature] ?? [200];
      return sizes.slice(0, cold ? 1 : undefined).map((bytes) => `${client} ${feature} ${bytes} ${tasks}`);
    }),
  );
  const selected = cases?.flatMap((text) => {
    const matches = text.split(' ').length === 4 ? [text] : all.filter((name) => name.startsWith(`${text} `));
    if (matches.length === 0) throw new Error(`"${text}" selects none of the cases ${all.join('; ')}`);
    return matches;
  });
  return (selected ?? all).map((name) => parseCase(name, cold));
}

function parseCase(text: string, isCold: boolean): Case {
  const [, client = '', feature = '', bytes, tasks] = /^(\w+) (\w+) (\d+) ([1-9]\d*)$/.exec(text) ?? [];
  const known = CLIENTS.get(client);
  if (known?.features.includes(feature) !== true)
    throw new Error(`"${text}" is not a case; write CLIENT FEATURE BYTES TASKS, such as "python get 200 1"`);
  const counterpart = known.shared.includes(feature) ? known.counterpart : undefined;
  return { name: text, client, counterpart, feature, bytes: Number(bytes), tasks: Number(tasks), isCold };
}
