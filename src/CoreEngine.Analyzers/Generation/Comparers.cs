using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Finds a collection's comparer in the source.</summary>
internal sealed class Comparers(Unit unit, Initializers source)
{
    /// <summary>The comparer with which the source creates this collection, or null for the default.</summary>
    /// <param name="member">Holds the collection, or one that contains it.</param>
    internal string? ComparerOf(ITypeSymbol type, ISymbol member, bool isSorted)
    {
        IOperation?[] own = member is IMethodSymbol ? [.. Returned(member)] : [.. ValuesOf(member)];
        IOperation[] creations = [.. own.SelectMany(static it => it.DescendantsAndSelf()).Where(Creates)];
        if (creations.Length > 0)
        {
            IOperation? comparer = creations.Select(ComparerIn).FirstOrDefault(static it => it is not null);
            return comparer is null ? null : Render(comparer) ?? unit.CannotStore(
                member,
                "its comparer cannot be created again. Keep it in a static field that the replicated class can use.");
        }

        // It is created elsewhere, as the values of a dictionary are. A caller's hash table has the default comparer.
        string?[] used =
        [
            .. source.OperationsIn(member.ContainingType).Concat(source.OperationsIn(unit.Type)).Where(Creates)
                .Where(it => isSorted || (member is not IParameterSymbol && it.Root() is IMethodBodyOperation))
                .Select(it => Render(ComparerIn(it))).Distinct(),
        ];
        return used.Length == 1 ? used[0] : null;

        bool Creates(IOperation step) =>
            step.Type is INamedTypeSymbol made && IsCreation(step) && made.AllInterfaces.Add(made).Any(it =>
                member.ContainingType is { IsGenericType: true } ? it.Is(type) : Symbols.Comparer.Equals(it, type));
    }

    private static bool IsCreation(IOperation step) =>
        step is IObjectCreationOperation or ICollectionExpressionOperation || ComparerIn(step) is not null
        || (step is IInvocationOperation { TargetMethod.Name: var name } && name == $"To{step.Type?.Name}");

    private static IOperation? ComparerIn(IOperation creation) => creation.ChildOperations.OfType<IArgumentOperation>()
        .Where(static it => it is { ArgumentKind: ArgumentKind.Explicit, Parameter.Type.Name: "IComparer" }
            or { ArgumentKind: ArgumentKind.Explicit, Parameter.Type.Name: "IEqualityComparer" })
        .Select(static it => it.Value.WithoutConversions()).FirstOrDefault();

    private string? Render(IOperation? comparer) => comparer switch
    {
        IMemberReferenceOperation { Member: { IsStatic: true } member } when unit.CanUse(member) =>
            $"{Code.Of(member.ContainingType)}.@{member.Name}",
        _ => null,
    };

    /// <summary>A method's results, where a field stands for the values that it is given.</summary>
    private IEnumerable<IOperation?> Returned(ISymbol method) => (unit.Project.BodyOf(method)?.Returns() ?? [])
        .SelectMany(it => it.WithoutConversions() is IMemberReferenceOperation held ? ValuesOf(held.Member) : [it]);

    private IEnumerable<IOperation?> ValuesOf(ISymbol member) =>
        [unit.Project.BodyOf(member), .. source.AssignedTo(member)];
}
