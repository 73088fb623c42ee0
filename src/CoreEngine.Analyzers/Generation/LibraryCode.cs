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
    private readonly Project _project;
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
        (_type, _project, _isComplete) = (type, project, levels.All(static it => it is not null));
        _methods = [.. levels.SelectMany(static it => it ?? []).Where(static it => !it.IsCopy)];
    }

    private CompiledMethod[] Construction => field ??= Reached(static it => it.IsConstructor);

    internal bool IsSetByConstructor(StoredField field) => Construction.Any(it => Stores(it, field));

    /// <summary>A hash code differs between processes, so a stored one would be wrong.</summary>
    internal bool IsCache(StoredField field) =>
        field.Type.WithoutNullable()!.SpecialType is >= SpecialType.System_Boolean and <= SpecialType.System_String
        && IsFilledOnlyBy(field, IsDescription)
        && !Besides(IsDescription).Concat(_methods.Except(Reached(IsDescription))).Any(it => Lends(it, field))
        && !NestedIn(field.Field.ContainingType).SelectMany(it => CompiledCode.Of(it, _project) ?? [])
            .Any(it => Fills(it, field) || Lends(it, field));

    /// <returns>Why a stored value of the field could differ between replicas, or null.</returns>
    /// <param name="isCopied">Each query has its own copy of the object, as in a transactional class.</param>
    internal string? FindObstacle(StoredField field, bool isCopied)
    {
        bool IsHash(CompiledMethod method, int at) => method.Steps[at].Stores(field.Field)
            && method.Steps[at - 1].Called is "GetHashCode" or "ToHashCode" or "Combine"
            && field.Field.Type.SpecialType == SpecialType.System_Int32;

        return _methods.Any(it => Enumerable.Range(0, it.Steps.Length).Any(at => IsHash(it, at)))
                ? "it holds a hash code, which differs in each process."
            : !isCopied && CollectionKind.Of(field.Type) is null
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

        if (Initializers.CanBeFilled(field.Type)
            && Construction.Any(it => it.Steps.Any(step => step.Loads(field.Field))))
        {
            return null;
        }

        IEnumerable<CompiledMethod> constructors = _methods.Where(it =>
            it is { IsConstructor: true, IsChained: false } && it.Symbol.ContainingType.Is(field.Field.ContainingType));
        string?[] values = [.. writers.Select(it => ValueIn(it, field)).Distinct()];
        return values.Length == 1 && writers.SequenceEqual(constructors) ? values[0] : null;
    }

    private static bool Stores(CompiledMethod method, StoredField field) =>
        method.Steps.Any(it => it.Stores(field.Field));

    /// <summary>Whether it may assign something other than null or zero. A null that does not follow the load of its
    /// object may be one branch of a condition.</summary>
    private static bool Fills(CompiledMethod method, StoredField field) => method.Steps.Where((step, at) =>
        step.Stores(field.Field) && !(method.Steps[at - 1] is { Code: ILOpCode.Ldnull } or { Integer: 0 }
            && method.Steps[at - 2] is { Argument: not null }
                or { Code: ILOpCode.Dup or (>= ILOpCode.Ldloc_0 and <= ILOpCode.Ldloc_3) })).Any();

    /// <summary>Whether it may write through the field's address, as with an out argument.</summary>
    private static bool Lends(CompiledMethod method, StoredField field) => method.Steps.Where((step, at) =>
        step.Code == ILOpCode.Ldflda && step.MayStore(field.Field)
        && method.Steps[at + 1] is not ({ Code: ILOpCode.Initobj } or { Owner: "System.Nullable" })).Any();

    private static IEnumerable<INamedTypeSymbol> NestedIn(INamedTypeSymbol type) =>
        type.GetTypeMembers().SelectMany(static it => NestedIn(it).Prepend(it));

    private static bool IsDescription(CompiledMethod method) =>
        method.Symbol is { Name: "GetHashCode" or "ToString", IsOverride: true };

    /// <summary>The methods that can run without a reader.</summary>
    private CompiledMethod[] Besides(Func<CompiledMethod, bool> isReader) => Reached(
        it => !isReader(it) && (it.IsConstructor || it.Symbol.DeclaredAccessibility != Accessibility.Private),
        except: isReader);

    private bool IsFilledOnlyBy(StoredField field, Func<CompiledMethod, bool> isReader)
    {
        CompiledMethod[] writers = [.. _methods.Where(it => Fills(it, field))];
        return writers.Length > 0 && field.Field.DeclaredAccessibility == Accessibility.Private
            && writers.All(Reached(isReader).Contains)
            && !writers.Any(Besides(isReader).Contains);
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
        int self = store < 0 ? -1 : Array.FindLastIndex(steps, store, static it => it.Argument == 0);
        if (self < 0 || (self > 0 && steps[self - 1].Argument is not null)
            || constructor.Steps.Count(it => it.MayStore(field.Field)) > 1)
        {
            return null;
        }

        Instruction[] value = [.. steps.Take(store).Skip(self + 1).Where(static it => it.Code != ILOpCode.Conv_i8)];
        if (value.Length != 1 || value[0].Argument is not { } index)
        {
            return CompiledConstants.Of(value, field.Type);
        }

        // A subclass or another constructor may pass another value, and this one may have changed the parameter.
        return _type.Is(constructor.Symbol.ContainingType) && !_methods.Any(static it => it.IsChained)
            && !steps.Any(static it => it.Code is ILOpCode.Starg_s or ILOpCode.Ldarga_s)
            && constructor.Symbol.Parameters[index - 1] is { HasExplicitDefaultValue: true } parameter
            && parameter.Name.Equals(field.Declared.Name.TrimStart('_'), StringComparison.OrdinalIgnoreCase)
            ? Code.Constant(parameter.ExplicitDefaultValue, field.Type)
            : null;
    }
}
