using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>The source and settings of one compilation. It binds code on demand, and is thread-safe.</summary>
internal sealed class Project(Compilation compilation, AnalyzerConfigOptionsProvider? options)
{
    private readonly ConcurrentDictionary<SyntaxTree, SemanticModel> _models = new();
    private readonly ConcurrentDictionary<ISymbol, IOperation?> _bodies = new(SymbolEqualityComparer.Default);
    private readonly ConcurrentDictionary<ISymbol, CommandCode> _commands = new(SymbolEqualityComparer.Default);
    private readonly Lazy<INamedTypeSymbol[]> _types = new(() => [.. TypesIn(compilation.Assembly.GlobalNamespace)]);

    internal IEnumerable<INamedTypeSymbol> Types => _types.Value;

    internal IEnumerable<SyntaxTree> Trees => compilation.SyntaxTrees;

    internal bool GeneratesEndpoints => IsSet("EnableRequestDelegateGenerator");

    internal bool HasInvariantCulture => IsSet("InvariantGlobalization");

    /// <summary>An editor also has the source of other projects, but this compilation cannot bind it.</summary>
    internal bool Declares(ISymbol? symbol) => compilation.Assembly.Is(symbol?.ContainingAssembly);

    /// <summary>Whether a type is from another project or a package, and not the framework's or the engine's.</summary>
    /// <remarks>The namespace does not tell: the package Ulid declares System.Ulid.</remarks>
    internal bool IsLibrary(ITypeSymbol type) =>
        type is INamedTypeSymbol { TypeKind: not TypeKind.Error, ContainingAssembly.Name: var assembly }
        && !Declares(type) && assembly.Split('.')[0] is not ("System" or "Microsoft" or "CoreEngine");

    /// <summary>The types among which the subclasses of this one are searched.</summary>
    internal IEnumerable<INamedTypeSymbol> TypesNear(ITypeSymbol type) =>
        IsLibrary(type) ? Types.Concat(TypesIn(type.ContainingAssembly.GlobalNamespace)) : Types;

    /// <summary>The types that derive from a class or implement an interface. A generic one is its definition.
    /// </summary>
    internal IEnumerable<INamedTypeSymbol> SubclassesOf(ITypeSymbol type) => type.IsSealed ? []
        : TypesNear(type).Where(it => it.SelfAndBases().Skip(1).Concat(it.AllInterfaces).Any(type.Is));

    internal string? PathOf(IAssemblySymbol assembly) =>
        (compilation.GetMetadataReference(assembly) as PortableExecutableReference)?.FilePath;

    internal CommandCode CommandsOf(Machine machine) => _commands.GetOrAdd(machine.Type, _ => new(this, machine));

    /// <summary>The body of a method or accessor, or the initializer of a field or property; null without source.
    /// </summary>
    internal IOperation? BodyOf(ISymbol? symbol) =>
        Declares(symbol) ? _bodies.GetOrAdd(symbol!.OriginalDefinition, Bind) : null;

    /// <summary>The code that computes the value of a call or a property.</summary>
    internal IOperation? CodeOf(IOperation use) => use.Symbol() switch
    {
        IPropertySymbol property => BodyOf(property.GetMethod),
        IMethodSymbol { MethodKind: not MethodKind.Constructor } method => BodyOf(method),
        _ => null,
    };

    /// <summary>The arguments that a type's constructors pass to its base class.</summary>
    internal IEnumerable<IOperation> BaseArguments(INamedTypeSymbol type) =>
        from constructor in type.InstanceConstructors
        let body = BodyOf(constructor) as IConstructorBodyOperation
        from argument in body?.Initializer?.Descendants() ?? []
        where argument is IArgumentOperation && type.BaseType.Is(argument.Parent.Symbol()?.ContainingType)
        select argument;

    private static IEnumerable<INamedTypeSymbol> TypesIn(INamespaceOrTypeSymbol scope) => scope.GetMembers()
        .OfType<INamespaceOrTypeSymbol>().SelectMany(TypesIn).Concat(scope.GetTypeMembers());

    private bool IsSet(string property) =>
        options is not null && options.GlobalOptions.TryGetValue($"build_property.{property}", out string? value)
        && value.Equals("true", StringComparison.OrdinalIgnoreCase);

    private IOperation? Bind(ISymbol symbol)
    {
        symbol = (symbol as IMethodSymbol)?.PartialImplementationPart ?? symbol;
        SyntaxNode? declaration = symbol.DeclaringSyntaxReferences.FirstOrDefault()?.GetSyntax();
        SyntaxNode? code = declaration switch
        {
            VariableDeclaratorSyntax field => field.Initializer,
            PropertyDeclarationSyntax property => property.Initializer,
            ParameterSyntax => null,
            _ => declaration,
        };
        return code is null ? null : _models.GetOrAdd(code.SyntaxTree, ModelOf).GetOperation(code);
    }

    [SuppressMessage("MicrosoftCodeAnalysisCorrectness", "RS1030", Justification = "calls lead into other files")]
    private SemanticModel ModelOf(SyntaxTree tree) => compilation.GetSemanticModel(tree);
}
