using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Finds the hash codes that hold in one process only.</summary>
internal sealed class HashCodes(Unit unit, Initializers source)
{
    private const int DepthMax = 6;

    private readonly HashSet<ISymbol> _checked = new(Symbols.Comparer);
    private readonly HashSet<ISymbol> _caches = new(Symbols.Comparer);

    /// <summary>A key with such a field would not be found after a restart, and replicas would differ.</summary>
    internal void RequireNoneStored(ITypeSymbol type)
    {
        if (type is not INamedTypeSymbol named || !_checked.Add(type))
        {
            return;
        }

        foreach (StoredField field in StoredField.Of(named, unit.Project).Where(it => it.IsStored
            && unit.Project.Declares(it.Field) && it.Field.Type.WithoutNullable()!.SpecialType
                is >= SpecialType.System_Int16 and <= SpecialType.System_UInt64))
        {
            IOperation[] code =
            [
                .. named.SelfAndBases().Where(unit.Project.Declares).Append(unit.Type).SelectMany(source.OperationsIn),
            ];
            if (!new ISymbol?[] { field.Declared, field.Parameter }.Any(it => Holds(it, code, depth: 0)))
            {
                continue;
            }

            if (IsFilledOnDemand(field, code))
            {
                _ = _caches.Add(field.Declared.OriginalDefinition);
            }
            else
            {
                _ = unit.CannotStore(
                    field.Declared,
                    "it keeps a hash code, which differs in each process. Compute that in GetHashCode. Only that "
                    + "method may assign a field that caches it, and must assign no other field.");
            }
        }
    }

    /// <summary>Whether a field of a checked type holds such a hash code, and may come back empty.</summary>
    internal bool IsCache(ISymbol member) => _caches.Contains(member.OriginalDefinition);

    /// <summary>Whether equal values have the same hash code in every process. In doubt, they do not.</summary>
    internal bool IsStable(ITypeSymbol type, int depth = 0)
    {
        if (type.HasStableHash() || depth > DepthMax || !unit.Project.Declares(type))
        {
            return type.HasStableHash();
        }

        ISymbol? own = type.GetMembers("GetHashCode").FirstOrDefault(static it => !it.IsImplicitlyDeclared);
        return own is not null
            ? !IsLocal(unit.Project.BodyOf(own), [], depth)
            : type is { IsRecord: true, IsValueType: true }
                && type.GetMembers().OfType<IFieldSymbol>().All(it => it.IsStatic || IsStable(it.Type, depth + 1));
    }

    private static IEnumerable<IOperation?> ValuesGiven(IOperation step, ISymbol holder) => step switch
    {
        IDeconstructionAssignmentOperation { Target: ITupleOperation targets } all
            when all.Value.WithoutConversions() is ITupleOperation values =>
            targets.Elements.Zip(values.Elements, (target, value) => holder.Is(target.Symbol()) ? value : null),
        IAssignmentOperation assignment when holder.Is(assignment.Target.Symbol()) => [assignment.Value],
        IVariableDeclaratorOperation local when holder.Is(local.Symbol) => [local.Initializer],
        IArgumentOperation argument when holder.Is(argument.Parameter) => [argument.Value],
        _ => [],
    };

    /// <summary>A second field could be a flag that says that this one is filled.</summary>
    private bool IsFilledOnDemand(StoredField field, IOperation[] code)
    {
        IOperation? method = unit.Project.BodyOf(field.Field.ContainingType.GetMembers("GetHashCode")
            .FirstOrDefault(static it => it.IsOverride));
        return field.Parameter is null && unit.Project.BodyOf(field.Declared) is null
            && code.OfType<IAssignmentOperation>().All(it => it.Root() == method
                ? it.Target is not IMemberReferenceOperation held || held.Member.Is(field.Declared)
                : !it.Target.UsesOf(field.Declared).Any());
    }

    private bool Holds(ISymbol? holder, IOperation[] code, int depth) => holder is not null && code
        .SelectMany(it => ValuesGiven(it, holder))
        .Append(holder is IFieldSymbol or IPropertySymbol ? unit.Project.BodyOf(holder) : null)
        .Any(it => IsLocal(it, code, depth));

    /// <summary>Follows only numbers, so a lookup in a hash table on the way does not count.</summary>
    private bool IsLocal(IOperation? value, IOperation[] code, int depth) => depth <= DepthMax && value switch
    {
        null => false,
        IMethodBodyOperation or IBlockOperation =>
            value.Returns().Any(it => IsLocal(it, [.. value.Descendants()], depth + 1)),
        IInvocationOperation call when call.TargetMethod.IsIn("System.HashCode") => true,
        IInvocationOperation { TargetMethod.Name: "GetHashCode" } call when unit.Project.CodeOf(call) is null =>
            (call.Argument(0) ?? call.Receiver())?.Type is { } hashed && !IsStable(hashed, depth + 1),
        IInvocationOperation call => IsLocal(unit.Project.CodeOf(call), code, depth + 1)
            || call.Arguments.Any(it => IsLocal(it.Value, code, depth)),
        ILocalReferenceOperation or IParameterReferenceOperation =>
            value.Type?.IsValueType is true && Holds(value.Symbol(), code, depth + 2),
        IAnonymousFunctionOperation function => IsLocal(function.Body, code, depth),
        IConditionalOperation choice => IsLocal(choice.WhenTrue, code, depth) || IsLocal(choice.WhenFalse, code, depth),
        _ => value.ChildOperations.Any(it => IsLocal(it, code, depth)),
    };
}
