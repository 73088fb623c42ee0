using System;
using System.Collections.Generic;
using System.Linq;
using System.Reflection.Metadata;
using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers.Generation;

/// <summary>What the compiled code of a type's library classes does with their fields.</summary>
/// <remarks>Members are matched by name, which can only find too many writes.</remarks>
internal sealed class LibraryCode
{
    private readonly INamedTypeSymbol _type;
    private readonly CompiledMethod[] _methods;

    /// <summary>False if some constructor is not among the methods.</summary>
    private readonly bool _isComplete;

    internal LibraryCode(INamedTypeSymbol type, Project project)
    {
        CompiledMethod[]?[] levels =
        [
            .. StoredField.LevelsOf(type, project)
                .Select(it => project.IsLibrary(it) ? CompiledCode.Of(it, project) : null),
        ];
        (_type, _isComplete) = (type, levels.All(static it => it is not null));
        _methods = [.. levels.SelectMany(static it => it ?? []).Where(static it => !it.IsCopy)];
    }

    private CompiledMethod[] Construction => field ??= Reached(static it => it.IsConstructor);

    internal bool IsSetByConstructor(StoredField field) => Construction.Any(it => Stores(it, field));

    /// <summary>A hash code differs between processes, so a stored one would be wrong.</summary>
    internal bool IsCache(StoredField field) =>
        field.Type.WithoutNullable()!.SpecialType is >= SpecialType.System_Boolean and <= SpecialType.System_String
        && IsFilledOnlyBy(field, static it => it.Symbol is { Name: "GetHashCode" or "ToString", IsOverride: true });

    /// <returns>Why a stored value of the field could differ between replicas, or null.</returns>
    internal string? FindObstacle(StoredField field)
    {
        bool IsHash(CompiledMethod method, int at) => method.Steps[at].Stores(field.Field)
            && method.Steps[at - 1].Called is "GetHashCode" or "ToHashCode" or "Combine"
            && field.Field.Type.SpecialType == SpecialType.System_Int32;

        return _methods.Any(it => Enumerable.Range(0, it.Steps.Length).Any(at => IsHash(it, at)))
                ? "it holds a hash code, which differs in each process."
            : CollectionKind.Of(field.Type) is null
                && IsFilledOnlyBy(field, static it => it.Symbol.MethodKind == MethodKind.PropertyGet)
                ? "a getter fills it, so a query would change one replica's state."
            : null;
    }

    /// <returns>The value that every new instance has, as an expression, or null if that is not certain.</returns>
    internal string? InitialOf(StoredField field)
    {
        CompiledMethod[] writers = [.. Construction.Where(it => it.Steps.Any(step => step.MayStore(field.Field)))];
        if (!_isComplete || writers.Length == 0)
        {
            // A new private field may be another form of the old data, which a factory method sets.
            return _isComplete && field.Declared.DeclaredAccessibility == Accessibility.Public
                ? Initializers.DefaultOf(field.Type)
                : null;
        }

        IEnumerable<CompiledMethod> constructors =
            _methods.Where(it => it.IsConstructor && it.Symbol.ContainingType.Is(field.Field.ContainingType));
        string?[] values = [.. writers.Select(it => ValueIn(it, field)).Distinct()];
        return values.Length == 1 && writers.SequenceEqual(constructors) ? values[0] : null;
    }

    private static bool Stores(CompiledMethod method, StoredField field) =>
        method.Steps.Any(it => it.Stores(field.Field));

    /// <summary>Whether it assigns something other than null or zero.</summary>
    private static bool Fills(CompiledMethod method, StoredField field) => method.Steps.Where((step, at) =>
        step.Stores(field.Field) && method.Steps[at - 1] is not ({ Code: ILOpCode.Ldnull } or { Integer: 0 })).Any();

    private static string? ConstantOf(Instruction load, ITypeSymbol type) => load switch
    {
        { Integer: { } number } when type.SpecialType == SpecialType.System_Boolean => Code.Of(number != 0),
        { Integer: { } number } => FormattableString.Invariant($"unchecked(({Code.Of(type)})({number}L))"),
        { Code: ILOpCode.Ldstr or ILOpCode.Ldc_r4 or ILOpCode.Ldc_r8 } => Code.Constant(load.Operand, type),
        { Code: ILOpCode.Ldnull } => Initializers.DefaultOf(type),
        { Code: ILOpCode.Newobj } when type.TypeKind == TypeKind.Class && CollectionKind.Of(type) is not null =>
            "new()",
        _ => null,
    };

    private bool IsFilledOnlyBy(StoredField field, Func<CompiledMethod, bool> isReader)
    {
        CompiledMethod[] writers = [.. _methods.Where(it => Fills(it, field))];
        return writers.Length > 0 && field.Field.DeclaredAccessibility == Accessibility.Private
            && writers.All(Reached(isReader).Contains)
            && !writers.Any(Reached(IsOtherEntry, except: isReader).Contains);

        bool IsOtherEntry(CompiledMethod it) =>
            !isReader(it) && (it.IsConstructor || it.Symbol.DeclaredAccessibility != Accessibility.Private);
    }

    /// <summary>Some methods, and those of the type that they call.</summary>
    private CompiledMethod[] Reached(Func<CompiledMethod, bool> isFirst, Func<CompiledMethod, bool>? except = null)
    {
        List<CompiledMethod> all = [.. _methods.Where(isFirst)];
        for (int at = 0; at < all.Count; at++)
        {
            HashSet<string?> called = [.. all[at].Steps.Select(static it => it.Called)];
            all.AddRange([.. _methods.Where(it => called.Contains(it.Symbol.Name) && except?.Invoke(it) is not true)
                .Except(all)]);
        }

        return [.. all];
    }

    /// <summary>Recognizes one assignment of a constant or a parameter, before any jump.</summary>
    private string? ValueIn(CompiledMethod constructor, StoredField field)
    {
        Instruction[] steps = [.. constructor.Steps.TakeWhile(static it => !it.IsJump)];
        int store = Array.FindIndex(steps, it => it.Stores(field.Field));
        int load = store > 0 && steps[store - 1].Code == ILOpCode.Conv_i8 ? store - 2 : store - 1;
        if (load < 1 || steps[load - 1].Argument != 0 || constructor.Steps.Count(it => it.MayStore(field.Field)) > 1)
        {
            return null;
        }

        if (steps[load].Argument is not { } index)
        {
            return ConstantOf(steps[load], field.Type);
        }

        // A subclass may pass another value, and the constructor may have changed the parameter.
        return index > 0 && _type.Is(constructor.Symbol.ContainingType)
            && !steps.Any(static it => it.Code is ILOpCode.Starg_s or ILOpCode.Ldarga_s)
            && constructor.Symbol.Parameters[index - 1] is { HasExplicitDefaultValue: true } parameter
            && parameter.Name.Equals(field.Declared.Name.TrimStart('_'), StringComparison.OrdinalIgnoreCase)
            ? Code.Constant(parameter.ExplicitDefaultValue, field.Type)
            : null;
    }
}
