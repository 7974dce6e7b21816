import ts from 'typescript';

/** Parsing the standard library takes longer than checking a small program. */
const libraries = new Map<string, ts.SourceFile | undefined>();

/** @param settings the `compilerOptions` of a tsconfig.json in `folder` */
export function compile(files: readonly string[], settings: object, folder: string): ts.Program {
  const { options } = ts.convertCompilerOptionsFromJson(settings, folder);
  const host = ts.createCompilerHost(options);
  return ts.createProgram(files, options, {
    ...host,
    jsDocParsingMode: ts.JSDocParsingMode.ParseForTypeErrors,
    getSourceFile(file, ...more) {
      if (!file.includes('/typescript/lib/')) return host.getSourceFile(file, ...more);
      if (!libraries.has(file)) libraries.set(file, host.getSourceFile(file, ...more));
      return libraries.get(file);
    },
  });
}
