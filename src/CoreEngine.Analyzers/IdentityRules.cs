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

    internal static IEnumerable<Finding> Check(CommandCode code)
    {
        if (code.Machine is not { IsGenerated: true, Kind: MachineKind.Typed })
        {
            return [];
        }

        var captures =
            from constructor in code.Machine.Type.InstanceConstructors
            from step in code.Project.BodyOf(constructor).DescendantsAndSelf()
            where CapturesState(step)
            select (Owner: (ISymbol)constructor, Operation: step);
        var queries =
            from query in code.Machine.Queries
            from step in code.Project.BodyOf(query).DescendantsAndSelf()
            select (Owner: query, Operation: step);
        return code.Steps.Concat(queries)
            .Where(it => Compares(it.Operation, code.Project) || StoresStatic(it.Operation, code.Project))
            .Concat(captures)
            .Select(static it => new Finding(
                Rules.Identity, it.Operation.Syntax.GetLocation(), it.Operation.Text(), it.Owner.Label()));
    }

    private static bool Compares(IOperation step, Project project) => step switch
    {
        IBinaryOperation { OperatorKind: BinaryOperatorKind.Equals or BinaryOperatorKind.NotEquals } test =>
            Compares(test, [.. test.ChildOperations.Select(static it => it.WithoutConversions()!)], project),
        IInvocationOperation { TargetMethod.Name: "Equals" or "Contains" or "Remove" or "IndexOf" } call =>
            project.CodeOf(call) is null
            && call.Arguments.Any(it => HasComparedReference(it.Value.WithoutConversions()?.Type, project, 0)),
        _ => false,
    };

    private static bool Compares(IBinaryOperation test, IOperation[] sides, Project project)
    {
        if (sides.Any(static it => it.ConstantValue.HasValue) || !project.Declares(sides[0].Type))
        {
            return false;
        }

        return test.OperatorMethod is null && sides[0].Type!.IsReferenceType
            ? sides.Any(it => IsStatic(it, project) || it.Type?.GetMembers("Equals").IsEmpty is false)
            : HasComparedReference(sides[0].Type, project, 0);
    }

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
            && Machine.IsStateProperty(use.Member) && !it.Ancestors().Any(Operations.IsFunction));
}
