using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Finds code in a replicated class that can tell an object from the copy that a snapshot restores.</summary>
/// <remarks>A snapshot refuses a mutable object that the state has twice. These are the cases that it cannot see.
/// </remarks>
internal static class IdentityRules
{
    private const int DepthMax = 6;

    /// <summary>The members that return some of a collection's own items.</summary>
    private static readonly HashSet<string?> Selections =
    [
        "this[]", "Find", "FindLast", "FindAll", "First", "FirstOrDefault", "Last", "LastOrDefault", "Single",
        "SingleOrDefault", "ElementAt", "Min", "Max", "MinBy", "MaxBy", "Where", "Take", "Skip", "OrderBy",
        "OrderByDescending", "ThenBy", "ThenByDescending", "ToList", "ToArray",
    ];

    internal static IEnumerable<Finding> Check(CommandCode code)
    {
        if (code.Machine is not { IsGenerated: true, Kind: MachineKind.Typed })
        {
            return [];
        }

        return StepsOf(code)
            .Where(it => Compares(it.Operation, code.Project) || StoresStatic(it.Operation, code.Project))
            .Concat(FindCaptures(code))
            .Select(static it => new Finding(
                Rules.Identity, it.Operation.Syntax.GetLocation(), it.Operation.Text(), it.Owner.Label()));
    }

    internal static IEnumerable<(ISymbol Owner, IOperation Operation)> FindCaptures(CommandCode code) =>
        from constructor in code.Machine.Type.InstanceConstructors
        from step in code.Project.BodyOf(constructor).DescendantsAndSelf()
        where CapturesState(step)
        select ((ISymbol)constructor, step);

    /// <summary>The comparisons by reference of a row, a stored field or an argument, which are copies, with an object
    /// from elsewhere.</summary>
    internal static IEnumerable<(ISymbol Owner, IOperation Operation)> FindComparedCopies(CommandCode code) =>
        from step in StepsOf(code)
        where Compares(step.Operation, code.Project)
        let origins = step.Operation.ChildOperations
            .Where(static side => side is not IArgumentOperation { Parameter.RefKind: RefKind.Out })
            .Select(static side => ((side as IArgumentOperation)?.Value ?? side).WithoutConversions()!)
            .Where(static side => side.Type is { SpecialType: SpecialType.None })
            .Select(side => code.Origins.Of(side)).OfType<ISymbol>().Distinct(Symbols.Comparer).ToList()
        where origins.Any(copy => IsCopy(copy, step.Owner, code, []) && origins.Any(other =>
            !other.Is(copy) && (other!.IsStatic || (IsSource(copy!) && IsSource(other)))))
        select step;

    /// <summary>Whether the engine decodes this origin's objects separately from all others.</summary>
    private static bool IsSource(ISymbol origin) => Machine.IsStateProperty(origin)
        || (origin is IParameterSymbol { ContainingSymbol: var method }
            && (method.IsMarked("Command") || method.IsMarked("Query")));

    private static bool IsCopy(ISymbol? origin, ISymbol owner, CommandCode code, HashSet<IOperation> seen) =>
        origin is not null && (IsSource(origin) || (origin is IParameterSymbol && owner.IsMarked("Alarm"))
            || (!Origins.IsShared(origin) && code.CallersOf(owner).Any(call =>
                seen.Add(call) && IsCopy(code.Origins.AtCall(origin, call), code.OwnerOf(call), code, seen))));

    private static IEnumerable<(ISymbol Owner, IOperation Operation)> StepsOf(CommandCode code) => code.Steps.Concat(
        from query in code.Machine.Queries
        from step in code.Project.BodyOf(query).DescendantsAndSelf()
        select ((ISymbol)query, step));

    private static bool Compares(IOperation step, Project project) => step switch
    {
        IBinaryOperation { OperatorKind: BinaryOperatorKind.Equals or BinaryOperatorKind.NotEquals } test =>
            Compares(test, [.. test.ChildOperations.Select(static it => it.WithoutConversions()!)], project),
        IInvocationOperation
        {
            TargetMethod.Name: "Equals" or "ReferenceEquals" or "Contains" or "ContainsKey" or "Remove" or "IndexOf",
        } call => project.CodeOf(call) is null && Compares(call, project),
        _ => false,
    };

    private static bool Compares(IInvocationOperation call, Project project)
    {
        IOperation[] arguments = [.. call.Arguments.Select(static it => it.Value.WithoutConversions()!)];
        return arguments.Any(it =>
                HasComparedReference(it.Type, project, 0) && !IsFoundIn(it, call.Receiver(), project))
            || arguments.Append(call.TargetMethod.Name is "Equals" ? call.Receiver() : null).Any(it =>
                it?.Type is { TypeKind: TypeKind.Class } type && IsInstance(it, project)
                && (call.TargetMethod.Name is "ReferenceEquals"
                    || type.SelfAndBases().All(each => each.SpecialType != 0 || each.GetMembers("Equals").IsEmpty))
                && !Enumeration.KeepsIdentity(type, [it], project));
    }

    private static bool Compares(IBinaryOperation test, IOperation[] sides, Project project)
    {
        if (sides.Any(static it => it.ConstantValue.HasValue) || !IsStorable(sides[0].Type, project))
        {
            return false;
        }

        return test.OperatorMethod is null && sides[0].Type!.IsReferenceType
            ? sides.Any(it => IsInstance(it, project)
                    || (project.Declares(it.Type) && !it.Type!.GetMembers("Equals").IsEmpty))
                && sides.Any(it => !Enumeration.KeepsIdentity(it.Type, sides, project))
            : HasComparedReference(sides[0].Type, project, 0);
    }

    /// <summary>Whether the value is an item of this very collection, which equals itself on every replica.</summary>
    private static bool IsFoundIn(IOperation? value, IOperation? collection, Project project, int depth = 0)
    {
        bool IsFound(IOperation? next) => IsFoundIn(next, collection, project, depth + 1);
        bool AreFound(IOperation?[] all) => all.Length > 0 && all.All(IsFound);
        value = value.WithoutConversions();
        return collection is not null && depth < 2 * DepthMax && value switch
        {
            null => false,
            IThrowOperation or { ConstantValue.HasValue: true } => true,
            _ when depth > 0 && value.Symbol().Is(collection.Symbol()) && value.Text() == collection.Text() => true,
            ICoalesceOperation either => AreFound([either.Value, either.WhenNull]),
            IConditionalOperation choice => AreFound([choice.WhenTrue, choice.WhenFalse]),
            ILocalReferenceOperation local => AreFound([.. ValuesOf(local)]),
            _ when project.CodeOf(value) is { } body => AreFound([.. body.Returns()]),
            _ => (value is IImplicitIndexerReferenceOperation || Selections.Contains(value.Symbol()?.Name))
                && IsFound(value.Receiver()),
        };
    }

    private static IEnumerable<IOperation?> ValuesOf(ILocalReferenceOperation use) =>
        use.Root().Descendants().SelectMany(it => (IEnumerable<IOperation?>)(it switch
        {
            IForEachLoopOperation loop when loop.Locals.Any(use.Local.Is) => [loop.Collection],
            IIsPatternOperation test when use.Local.Is((test.Pattern as IDeclarationPatternOperation)?.DeclaredSymbol)
                || test.Pattern.DescendantsAndSelf().OfType<IRecursivePatternOperation>()
                    .Any(part => part.Parent is not IPropertySubpatternOperation && use.Local.Is(part.DeclaredSymbol))
                => [test.Value],
            _ when use.Local.Is(it.StoredIn()) => [it],
            _ => [],
        }));

    /// <summary>An immutable record may be held twice, but its generated equality compares collections by reference.
    /// </summary>
    private static bool HasComparedReference(ITypeSymbol? type, Project project, int depth) =>
        type is { IsRecord: true } && project.Declares(type) && depth < DepthMax
        && type.GetMembers("Equals").All(static it => it.IsImplicitlyDeclared)
        && type.SelfAndBases().SelectMany(static it => it.GetMembers()).OfType<IFieldSymbol>()
            .Any(it => !it.IsStatic
                && (IsReadOnlyCollection(it.Type) || HasComparedReference(it.Type, project, depth + 1)));

    private static bool IsReadOnlyCollection(ITypeSymbol type) => type.ItemType() is not null
        && (type.Name.Contains("Immutable") || type.Name.Contains("ReadOnly") || type.Name is "IEnumerable");

    private static bool IsStorable(ITypeSymbol? type, Project project) =>
        type is not null && (project.Declares(type) || project.IsLibrary(type));

    private static bool IsInstance(IOperation value, Project project) => IsStorable(value.Type, project)
        && (IsStatic(value, project)
            || (value is IFieldReferenceOperation { Field.IsStatic: true } held && !project.Declares(held.Field)));

    private static bool IsStatic(IOperation value, Project project) =>
        value is IMemberReferenceOperation { Member: { IsStatic: true } member } && project.Declares(member)
        && project.CodeOf(value)?.Returns().Any() is not true;

    private static bool StoresStatic(IOperation step, Project project) =>
        IsStatic(step, project) && step.Type.ItemType() is not null && !IsReadOnlyCollection(step.Type!)
        && step.Parent switch
        {
            IFieldInitializerOperation field => field.InitializedFields.Any(Machine.IsStateProperty),
            IPropertyInitializerOperation property => property.InitializedProperties.Any(Machine.IsStateProperty),
            IAssignmentOperation assignment => Machine.IsStateProperty(assignment.Target.Symbol()),
            _ => false,
        };

    /// <summary>A restore gives the stored field a new object, which the other member would not follow.</summary>
    private static bool CapturesState(IOperation step) =>
        step is IAssignmentOperation { Target.Type.IsReferenceType: true } assignment
        && assignment.Target.Symbol().IsMarked("NotStored")
        && assignment.Value.DescendantsAndSelf().Any(static it =>
            it is IMemberReferenceOperation { Type: { IsReferenceType: true, Name: not "String" } } use
            && !use.Type.IsTable() && Machine.IsStateProperty(use.Member)
            && !it.Ancestors().Any(Operations.IsFunction));
}
