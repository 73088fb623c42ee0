using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Finds the comparers that generated code can get again, and gives each a stored name.</summary>
internal sealed class ComparerNames(Unit unit)
{
    /// <returns>An expression for a comparer in a static member, or null.</returns>
    internal string? RenderStatic(IOperation? comparer) =>
        comparer is IMemberReferenceOperation { Member: { IsStatic: true } member } && unit.CanUse(member)
            ? ExpressionOf(member)
            : null;

    /// <summary>The same, and also for a class without fields and for a string comparer that constants describe.
    /// </summary>
    internal string? Render(IOperation? comparer) => RenderStatic(comparer) ?? comparer switch
    {
        IObjectCreationOperation { Type: INamedTypeSymbol type } when IsStateless(type) => ExpressionOf(type),
        { Type.Name: "StringComparer" } => RenderCall(comparer),
        _ => null,
    };

    /// <param name="compared">The type of the keys, and that of the values if they have a comparer.</param>
    /// <param name="used">Comparers in the source, which may be those of a library.</param>
    internal string[] For(ITypeSymbol[] compared, bool isSorted, IEnumerable<IOperation?> used)
    {
        INamedTypeSymbol[] types = [.. unit.Project.Types.Where(static it => !it.IsGenericType)];
        bool Fits(ITypeSymbol? type) => Compares(type, isSorted ? "IComparer" : "IEqualityComparer", compared[0])
            || compared.Skip(1).Any(it => Compares(type, "IEqualityComparer", it));
        ISymbol[] all =
        [
            .. types.Where(it => Fits(it) && IsStateless(it))
                .Concat(types.SelectMany(static it => it.GetMembers()).Where(it =>
                    it is { IsStatic: true, IsImplicitlyDeclared: false, IsAbstract: false } && unit.CanUse(it)
                    && Fits((it as IFieldSymbol)?.Type ?? (it as IPropertySymbol)?.GetMethod?.ReturnType)))
                .Concat(used.Where(it => Render(it) is not null && it!.Type?.Name is not "StringComparer")
                    .Select(static it => it is IObjectCreationOperation ? it.Type! : it.Symbol()!))
                .Distinct<ISymbol>(Symbols.Comparer),
        ];
        return
        [
            .. from symbol in all
               let isShared = all.Count(it => NameOf(it) == NameOf(symbol)) > 1 && !unit.Type.Is(symbol.ContainingType)
               let name = isShared ? $"{symbol.ContainingSymbol.FullName()}.{NameOf(symbol)}" : NameOf(symbol)
               select $"({Code.Of(name)}, static () => {ExpressionOf(symbol)})",
        ];
    }

    private static bool Compares(ITypeSymbol? type, string contract, ITypeSymbol key) =>
        type is INamedTypeSymbol named && named.AllInterfaces.Add(named).Any(it =>
            it.Name == contract && it.TypeArguments.FirstOrDefault() is { } argument
            && (Symbols.Comparer.Equals(argument, key)
                || (key.IsReferenceType && key.SelfAndBases().Concat(key.AllInterfaces).Any(argument.Is))));

    /// <summary>It leaves out the class where it can, because a class may be renamed.</summary>
    private static string NameOf(ISymbol symbol) => symbol switch
    {
        ITypeSymbol => $"{Code.GivenName(symbol) ?? symbol.Name}()",
        _ when Code.GivenName(symbol) is { } given => given,
        { Name: "Default" or "Instance" or "Ordinal" or "OrdinalIgnoreCase" } =>
            $"{Code.GivenName(symbol.ContainingType) ?? symbol.ContainingType.Name}.{symbol.Name}",
        _ => symbol.Name,
    };

    private static string ExpressionOf(ISymbol symbol) => symbol is ITypeSymbol type
        ? $"new {Code.Of(type.WithNullableAnnotation(NullableAnnotation.NotAnnotated))}()"
        : $"{Code.Of(symbol.ContainingType)}.@{symbol.Name}";

    private bool IsStateless(INamedTypeSymbol type) => !type.IsAbstract && unit.CanUse(type)
        && type.InstanceConstructors.Any(it => it.Parameters.IsEmpty && unit.CanUse(it))
        && type.SelfAndBases().All(it => unit.Project.Declares(it)
            ? it.GetMembers().OfType<IFieldSymbol>().All(static field => field.IsStatic)
            : it.IsIn("System") && !it.Is(type));

    private string? RenderCall(IOperation value)
    {
        if (value.ConstantValue is { HasValue: true, Value: var constant })
        {
            return value.Type is null ? "null" : Code.Constant(constant, value.Type);
        }

        string?[] arguments =
        [
            .. value.ChildOperations.OfType<IArgumentOperation>().OrderBy(static it => it.Parameter?.Ordinal)
                .Select(it => RenderCall(it.Value.WithoutConversions()!)),
        ];
        return RenderStatic(value) ?? value.Symbol() switch
        {
            var called when !called.IsIn("System") || arguments.Contains(null) => null,
            IMethodSymbol { MethodKind: MethodKind.Constructor } made =>
                $"new {Code.Of(made.ContainingType)}({Code.List(arguments!)})",
            IMethodSymbol { IsStatic: true, Arity: 0 } method => $"{ExpressionOf(method)}({Code.List(arguments!)})",
            _ => null,
        };
    }
}
