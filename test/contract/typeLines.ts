import ts from 'typescript';

/** For the text of types that are not ours. */
const FORMAT: ts.TypeFormatFlags =
  ts.TypeFormatFlags.NoTruncation | ts.TypeFormatFlags.UseSingleQuotesForStringLiteralType;

/**
 * Types as lines of text: one for each member, each way to call a function, and each type of an exported union, so that
 * what is added adds lines and changes none. Names that are not exported, and those of parameters, are not in them,
 * because no program can rely on those.
 */
export class TypeLines {
  private readonly lines: string[] = [];
  private readonly exported: readonly ts.Symbol[];
  /** The exported types by what they are: a type may have another name inside. */
  private readonly names = new Map<ts.Type, string>();

  /** @param exported what programs can name */
  constructor(
    private readonly checker: ts.TypeChecker,
    exported: readonly ts.Symbol[],
  ) {
    this.exported = exported;
    // A type keeps its own name, in whatever order it and its aliases are exported.
    const isAlias = (symbol: ts.Symbol): number => this.original(symbol).flags & ts.SymbolFlags.TypeAlias;
    for (const symbol of exported.toSorted((a, b) => isAlias(a) - isAlias(b))) {
      const type = this.checker.getDeclaredTypeOfSymbol(this.original(symbol));
      if (isNamedType(this.original(symbol)) && !this.names.has(type)) this.names.set(type, symbol.name);
    }
  }

  ofModule(): readonly string[] {
    for (const symbol of this.exported) {
      const original = this.original(symbol);
      const type = this.checker.getDeclaredTypeOfSymbol(original);
      if (original.flags & ts.SymbolFlags.Class) this.addClass(symbol.name, original);
      else if (!isNamedType(original)) this.addValue(symbol.name, this.checker.getTypeOfSymbol(original));
      else if (type.isUnion())
        for (const text of this.texts(type)) this.lines.push(`${symbol.name} may be ${text}`);
      else this.addMembers(symbol.name, type, true);
    }
    return this.lines;
  }

  /** The members of an object that is written as JSON, however deep. */
  ofJson(symbol: ts.Symbol, except: readonly string[]): readonly string[] {
    const type = this.checker.getDeclaredTypeOfSymbol(symbol);
    for (const one of type.isUnion() ? type.types : [type]) this.addMembers('', one, false, except);
    return [...new Set(this.lines)];
  }

  private original(symbol: ts.Symbol): ts.Symbol {
    return symbol.flags & ts.SymbolFlags.Alias ? this.checker.getAliasedSymbol(symbol) : symbol;
  }

  private addClass(name: string, symbol: ts.Symbol): void {
    const { checker } = this;
    const instance = checker.getDeclaredTypeOfSymbol(symbol);
    if (instance.isClass())
      for (const base of checker.getBaseTypes(instance))
        if (!isOurs(base.symbol)) this.lines.push(`${name} extends ${base.symbol.name}`);
    for (const signature of checker.getTypeOfSymbol(symbol).getConstructSignatures())
      // A class that is exported only as a type declares no constructor.
      if (signature.declaration !== undefined) this.addCalls(`new ${name}`, signature, false);
    for (const member of checker.getPropertiesOfType(instance))
      if (isOurs(member) && isPublic(member))
        this.addValue(`${name}.${member.name}`, checker.getTypeOfSymbol(member));
  }

  /** @param isMade whether programs make such objects: then a member that is new and required breaks them */
  private addMembers(path: string, type: ts.Type, isMade: boolean, except: readonly string[] = []): void {
    const members = this.checker.getPropertiesOfType(type).filter(({ name }) => !except.includes(name));
    if (isMade) {
      const required = members.filter((member) => !isOptional(member)).map(nameOfMember);
      this.lines.push(`${path} needs ${required.sort().join(', ') || 'no member'}`);
    }
    for (const member of members) {
      const mark = isOptional(member) ? '?' : '';
      this.addValue(`${path}.${nameOfMember(member)}${mark}`, this.checker.getTypeOfSymbol(member), isMade);
    }
  }

  /** A value that a program gets or gives; the members of an object without a name get lines of their own. */
  private addValue(path: string, type: ts.Type, isMade = false): void {
    const signatures = type.getCallSignatures();
    for (const signature of signatures) this.addCalls(path, signature, true);
    if (signatures.length > 0) return;
    const given = path.endsWith('?') ? withoutUndefined(type) : type;
    const element = this.elementOf(given);
    const isFile = this.exported.length === 0;
    if (element !== undefined && this.hasOwnMembers(element)) this.addMembers(`${path}[]`, element, isMade);
    else if (this.hasOwnMembers(given)) this.addMembers(path, given, isMade);
    // In a file, one more kind of value is an addition.
    else if (isFile && given.isUnion() && !(given.flags & ts.TypeFlags.Boolean))
      for (const part of given.types.filter(({ flags }) => !(flags & ts.TypeFlags.Undefined)))
        this.addValue(path, part);
    else this.lines.push(`${path}: ${this.text(given)}`);
  }

  private hasOwnMembers(type: ts.Type): boolean {
    return this.isPlainObject(type) && this.checker.getPropertiesOfType(type).length > 0;
  }

  /** A line for each number of arguments. */
  private addCalls(path: string, signature: ts.Signature, hasResult: boolean): void {
    const { checker } = this;
    const parameters = signature.getParameters().map((parameter) => {
      const { valueDeclaration: declaration } = parameter;
      const mayBeLeftOut =
        declaration !== undefined && ts.isParameter(declaration) && checker.isOptionalParameter(declaration);
      const type = checker.getTypeOfSymbol(parameter);
      return { mayBeLeftOut, text: this.text(mayBeLeftOut ? withoutUndefined(type) : type) };
    });
    const least = parameters.filter(({ mayBeLeftOut }) => !mayBeLeftOut).length;
    const result = hasResult ? `: ${this.text(signature.getReturnType())}` : '';
    for (let count = least; count <= parameters.length; count += 1) {
      const texts = parameters.slice(0, count).map(({ text }) => text);
      this.lines.push(`${path}(${texts.join(', ')})${result}`);
    }
  }

  /** The name of an exported type. Its argument `Extra` adds members, so it is written as an intersection. */
  private nameOf(type: ts.Type): string | undefined {
    if (!isReference(type) || type.target.typeParameters?.[0]?.getSymbol()?.name !== 'Extra')
      return this.names.get(type);
    const [extra] = this.checker.getTypeArguments(type);
    const added = extra?.aliasSymbol?.name;
    return `${type.symbol.name}${added === undefined ? '' : ` & ${added}`}`;
  }

  /** @param within the types whose text this is a part of: a type may hold itself */
  private text(type: ts.Type, within: readonly ts.Type[] = []): string {
    const name = this.nameOf(type);
    if (name !== undefined) return name;
    if (within.includes(type)) return '...';
    return this.texts(type, within).join(' | ');
  }

  /** The members of a union, sorted: the compiler lists them in the order in which it met them. */
  private texts(type: ts.Type, within: readonly ts.Type[] = []): string[] {
    const inside = [...within, type];
    if (!type.isUnion() || type.flags & ts.TypeFlags.Boolean) return [this.textOfOne(type, inside)];
    const texts = new Set(type.types.map((part) => this.text(part, inside)));
    if (texts.delete('true') && texts.delete('false')) texts.add('boolean');
    return [...texts].sort();
  }

  private textOfOne(type: ts.Type, inside: readonly ts.Type[]): string {
    const { checker } = this;
    const element = this.elementOf(type);
    if (element !== undefined) {
      const text = this.text(element, inside);
      return `${text.includes(' ') ? `(${text})` : text}[]`;
    }
    // Programs meet these by their name, although they cannot import it.
    if (type.isClass() && isOurs(type.symbol)) return type.symbol.name;
    if (this.isPlainObject(type)) {
      const members = checker.getPropertiesOfType(type).map((member) => {
        const own = checker.getTypeOfSymbol(member);
        return isOptional(member)
          ? `${member.name}?: ${this.text(withoutUndefined(own), inside)}`
          : `${member.name}: ${this.text(own, inside)}`;
      });
      const index = checker
        .getIndexInfosOfType(type)
        .map((info) => `[name]: ${this.text(info.type, inside)}`);
      return `{ ${[...members, ...index].sort().join('; ')} }`;
    }
    const given = isReference(type) ? checker.getTypeArguments(type) : [];
    // The language's versions differ in what a Uint8Array is made of.
    if ((type.symbol as ts.Symbol | undefined)?.name === 'Uint8Array') return 'Uint8Array';
    const [signature] = type.getCallSignatures();
    if (signature !== undefined) {
      const parameters = signature
        .getParameters()
        .map((parameter) => this.text(checker.getTypeOfSymbol(parameter), inside));
      return `(${parameters.join(', ')}) => ${this.text(signature.getReturnType(), inside)}`;
    }
    if (given.length === 0) return checker.typeToString(type, undefined, FORMAT);
    const parts = given.map((argument) => this.text(argument, inside)).join(', ');
    return checker.isTupleType(type) ? `[${parts}]` : `${type.symbol.name}<${parts}>`;
  }

  private elementOf(type: ts.Type): ts.Type | undefined {
    return this.checker.isArrayType(type) && isReference(type)
      ? this.checker.getTypeArguments(type)[0]
      : undefined;
  }

  /** An object of ours that programs cannot name. */
  private isPlainObject(type: ts.Type): boolean {
    if (this.nameOf(type) !== undefined || type.isUnion() || type.getCallSignatures().length > 0)
      return false;
    const members = this.checker.getPropertiesOfType(type);
    const isObject = (type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection)) !== 0;
    return (
      isObject &&
      (members.length > 0 || this.checker.getIndexInfosOfType(type).length === 0
        ? members.every(isOurs)
        : true)
    );
  }
}

function isNamedType({ flags }: ts.Symbol): boolean {
  return (flags & (ts.SymbolFlags.Class | ts.SymbolFlags.Interface | ts.SymbolFlags.TypeAlias)) !== 0;
}

/** The compiler's name of a member that is keyed by a symbol ends with a number, which differs between builds. */
function nameOfMember({ name }: ts.Symbol): string {
  return name.replace(/^__@(\w+)@\d+$/, '[Symbol.$1]');
}

function isOptional({ flags }: ts.Symbol): boolean {
  return (flags & ts.SymbolFlags.Optional) !== 0;
}

/** The type of an optional value when it is present. */
function withoutUndefined(type: ts.Type): ts.Type {
  const keepsNull = type.isUnion() && type.types.some(({ flags }) => flags & ts.TypeFlags.Null);
  return keepsNull || type.flags & ts.TypeFlags.Unknown ? type : type.getNonNullableType();
}

function isReference(type: ts.Type): type is ts.TypeReference {
  return ((type as ts.ObjectType).objectFlags & ts.ObjectFlags.Reference) !== 0;
}

/** Whether it is declared in this tree, and not by the language or a package. */
function isOurs({ declarations = [] }: ts.Symbol): boolean {
  return declarations.some(
    (declaration) => !/[\\/]node_modules[\\/]/.test(declaration.getSourceFile().fileName),
  );
}

function isPublic({ declarations = [] }: ts.Symbol): boolean {
  const hidden = ts.ModifierFlags.Private | ts.ModifierFlags.Protected;
  return declarations.every((declaration) => (ts.getCombinedModifierFlags(declaration) & hidden) === 0);
}
