using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Finds code that keeps the instance that a transactional class's constructor made.</summary>
/// <remarks>Commands and queries run on copies, so that instance's fields keep their initial values. The copies share
/// its tables and its services.</remarks>
internal sealed class Escapes(Unit unit)
{
    private readonly StoredField[] _fields =
        [.. StoredField.Of(unit.Type, unit.Project).Where(static it => it.IsStored && !it.Type.IsTable())];

    private readonly HashSet<IOperation> _searched = [];

    internal void Check()
    {
        if (_fields.Length == 0 || !unit.Type.IsTransactional())
        {
            return;
        }

        foreach (ISymbol member in StoredField.LevelsOf(unit.Type, unit.Project).SelectMany(it => it.GetMembers())
            .Where(static it => it is { IsStatic: false } and (IFieldSymbol or IPropertySymbol or { Name: ".ctor" })))
        {
            Search(unit.Project.BodyOf(member));
        }
    }

    private static bool IsThis(IOperation? value) =>
        value is IInstanceReferenceOperation { ReferenceKind: InstanceReferenceKind.ContainingTypeInstance };

    private static IOperation? UserOf(IOperation value) =>
        value.Ancestors().FirstOrDefault(static it => it is not IConversionOperation);

    /// <summary>Whether a delegate goes to a framework method that runs it and keeps nothing.</summary>
    private static bool RunsAtOnce(IOperation function) =>
        UserOf(function) is IArgumentOperation { Parent: IInvocationOperation { TargetMethod: var method } }
        && (method.IsIn("System.Linq") || method.IsIn("System.Collections") || method.IsIn("System.Array"))
        && method.OriginalDefinition.Parameters.Any(static it => it.Type.TypeKind == TypeKind.Delegate);

    private void Search(IOperation? step)
    {
        if (step is null or INameOfOperation or ILocalFunctionOperation || !_searched.Add(step))
        {
            return;
        }

        if ((step is IDelegateCreationOperation && !RunsAtOnce(step) ? FieldUsedBy(step, [])
            : IsHandedOut(step) ? _fields[0] : null) is { } field)
        {
            unit.Refuse(
                step.Syntax.GetLocation(),
                $"hands out 'this' while it is constructed. Commands and queries run on copies of the instance, so "
                + $"that code would never see a change of '{field.Declared.Name}'. Pass the values that it needs at "
                + "each call, or let it run a query through IGroup<T>.");
            return;
        }

        // The code of a delegate that uses no field runs later, and is harmless then.
        foreach (IOperation? next in step is IDelegateCreationOperation && !RunsAtOnce(step)
            ? []
            : step.ChildOperations.Append(OwnCodeOf(step)))
        {
            Search(next);
        }
    }

    private StoredField? FieldUsedBy(IOperation? step, HashSet<IOperation> seen)
    {
        if (step is null or INameOfOperation || !seen.Add(step))
        {
            return null;
        }

        bool isOwn = step is IParameterReferenceOperation || IsThis(step.Receiver());
        return _fields.FirstOrDefault(it => IsHandedOut(step) || (isOwn && it.Declared.Is(step.Symbol())))
            ?? step.ChildOperations.Append(OwnCodeOf(step)).Select(next => FieldUsedBy(next, seen))
                .FirstOrDefault(static it => it is not null);
    }

    /// <summary>The code of a local function, or of a member of this instance.</summary>
    private IOperation? OwnCodeOf(IOperation use) =>
        use.Symbol() is IMethodSymbol { MethodKind: MethodKind.LocalFunction }
            ? (unit.Project.CodeOf(use) as ILocalFunctionOperation)?.Body
        : !IsThis(use.Receiver()) || use.Symbol() is not { } member ? null
        : member is IPropertySymbol property && use.IsAssigned() ? unit.Project.BodyOf(property.SetMethod)
        : member is IMethodSymbol { IsAbstract: true } or IMethodSymbol { IsVirtual: true }
            ? unit.Project.BodyOf(unit.Type.Implementation(member))
        : unit.Project.CodeOf(use);

    private bool IsHandedOut(IOperation step) => IsThis(step) && UserOf(step) switch
    {
        IArgumentOperation { Parent: IInvocationOperation call, Parameter: var parameter } =>
            !Telemetry.IsCall(call) && !OnlyUses(call, parameter),
        IArgumentOperation or IVariableInitializerOperation or IArrayInitializerOperation or ITupleOperation
            or ICollectionExpressionOperation or IAssignmentOperation => !step.Ancestors().Any(Telemetry.IsCall),
        _ => false,
    };

    /// <summary>Whether a method does nothing with an argument but use its members before it returns.</summary>
    private bool OnlyUses(IInvocationOperation call, IParameterSymbol? parameter) =>
        unit.Project.CodeOf(call) is { } code
            ? code.UsesOf(parameter).All(static it => it.Parent is not IMethodReferenceOperation
                && it.Parent.Receiver() == it && !it.Ancestors().Any(Operations.IsFunction))
            : call.TargetMethod.ContainingNamespace.FullName() is "System";
}
