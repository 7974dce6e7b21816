import js from '@eslint/js';
import prettier from 'eslint-config-prettier';
import { readFileSync } from 'node:fs';
import tseslint from 'typescript-eslint';

const { dependencies, optionalDependencies } = JSON.parse(
  readFileSync(new URL('package.json', import.meta.url), 'utf8'),
);

/** A rule that allows relative imports, and only those other specifiers that match one of these patterns. */
function onlyImports(patterns, message) {
  const regex = `^(?!${['\\.', ...patterns].join('|')})`;
  return { 'no-restricted-imports': ['error', { patterns: [{ regex, message }] }] };
}

const packedLists = [
  {
    selector:
      "VariableDeclarator[id.type='ArrayPattern']:matches([init.type='ArrayExpression'], [init.expression.type='ArrayExpression'])",
    message: 'Give each declaration its own line.',
  },
  {
    // A selector cannot compare the two sides, so two variables or members on the right count as a swap.
    selector:
      "AssignmentExpression[left.type='ArrayPattern'] > ArrayExpression.right:not([elements.length=2][elements.0.type=/^(Identifier|MemberExpression)$/][elements.1.type=/^(Identifier|MemberExpression)$/])",
    message: 'Give each assignment its own line, unless it is a swap.',
  },
];

const unusedSyntax = [
  ...packedLists,
  { selector: 'TSEnumDeclaration', message: 'Use a union of string literals.' },
  { selector: 'Decorator', message: 'Call a function.' },
  {
    selector:
      'MemberExpression[object.name=/^(describe|context|it)$/][property.name=/^(only|skip)$/], Identifier[name=/^x(describe|it)$/]',
    message: 'Do not disable tests.',
  },
];

const spreadIntoPush = {
  selector: 'CallExpression[callee.property.name=/^(push|unshift)$/] > SpreadElement',
  message: 'A long list overflows the stack: use pushAll or a loop.',
};

const DETERMINISTIC = 'The Raft core is deterministic: it has no clock, randomness, promises or I/O.';
const impureGlobals = [
  ...[
    'AbortController',
    'Date',
    'FinalizationRegistry',
    'Promise',
    'WeakRef',
    'console',
    'crypto',
    'eval',
    'fetch',
  ],
  ...['globalThis', 'performance', 'process', 'queueMicrotask', 'setImmediate', 'setInterval', 'setTimeout'],
];

export default tseslint.config(
  { ignores: ['dist/', '.dist-*/', 'coverage/', 'node_modules/', 'test/compat/*/'] },
  js.configs.recommended,
  {
    files: ['**/*.{ts,tsx}'],
    extends: [...tseslint.configs.strictTypeChecked, ...tseslint.configs.stylisticTypeChecked],
    languageOptions: { parserOptions: { projectService: true } },
    rules: {
      '@typescript-eslint/no-floating-promises': 'error',
      '@typescript-eslint/no-explicit-any': 'error',
      '@typescript-eslint/no-non-null-assertion': 'error',
      '@typescript-eslint/switch-exhaustiveness-check': 'error',
      '@typescript-eslint/consistent-type-imports': 'error',
      '@typescript-eslint/restrict-template-expressions': [
        'error',
        { allowNumber: true, allowBoolean: true },
      ],
      '@typescript-eslint/no-confusing-void-expression': ['error', { ignoreArrowShorthand: true }],
      'no-restricted-exports': ['error', { restrictDefaultExports: { direct: true } }],
      'no-restricted-syntax': ['error', ...unusedSyntax],
      'no-warning-comments': 'error',
      eqeqeq: 'error',
    },
  },
  {
    // The code that is shipped.
    files: ['{src,chaos}/**/*.ts', 'lab/*.ts', 'lab/{explore,kit,sim}/**/*.ts'],
    ignores: ['lab/sim/sync/**'],
    rules: onlyImports(
      ['node:', ...Object.keys({ ...dependencies, ...optionalDependencies }).map((name) => `${name}(/|$)`)],
      'Import only node: modules and the dependencies in package.json.',
    ),
  },
  {
    files: ['{src/dashboard,lab/playground}/**/*.{ts,tsx}'],
    rules: onlyImports(
      ['preact', '@preact/signals', 'uplot', 'diff', '@noble/hashes'],
      'This code runs in the browser.',
    ),
  },
  {
    files: ['src/**/*.{ts,tsx}'],
    rules: { 'no-restricted-syntax': ['error', ...unusedSyntax, spreadIntoPush] },
  },
  {
    files: ['src/raft/**/*.ts'],
    rules: {
      ...onlyImports([], DETERMINISTIC),
      'no-restricted-globals': ['error', ...impureGlobals.map((name) => ({ name, message: DETERMINISTIC }))],
      'no-restricted-properties': ['error', { object: 'Math', property: 'random', message: DETERMINISTIC }],
      'no-restricted-syntax': [
        'error',
        ...unusedSyntax,
        spreadIntoPush,
        {
          selector: '[async=true], AwaitExpression, [await=true], MetaProperty, ImportExpression',
          message: DETERMINISTIC,
        },
      ],
    },
  },
  {
    files: ['{test,lab/cluster}/**/*.ts'],
    rules: { '@typescript-eslint/no-unused-expressions': 'off' },
  },
  {
    files: ['**/*.{js,mjs}'],
    languageOptions: { globals: { process: 'readonly', console: 'readonly', URL: 'readonly' } },
  },
  prettier,
);
