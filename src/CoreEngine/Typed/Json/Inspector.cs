using System;
using System.Collections;
using System.Collections.Generic;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;

namespace CoreEngine.Typed.Json;

/// <summary>Finds what JSON drops when it writes a value, which no comparison of JSON with JSON can show.</summary>
/// <param name="checksText">Also visits strings, and so cannot skip any type.</param>
/// <param name="comparers">If given, comparers are collected here instead of being reported.</param>
internal struct Inspector(
    JsonContract contract, bool checksText, Dictionary<(Type, string), KeyComparer>? comparers = null)
{
    /// <summary>The objects seen so far, and whether each can be changed through the member that held it.</summary>
    private Dictionary<object, bool>? _seen;
    private (object? Value, bool IsMutable) _first;
    private int _depth;

    /// <summary>Kept apart, so that an object whose data alone was checked gets every check elsewhere.</summary>
    private Dictionary<object, bool>? _seenForData;

    /// <summary>Also checks omitted arguments, and the items of memories and of the application's own dictionaries.
    /// Earlier releases accept a command or reply without these checks.</summary>
    private bool IsThorough { get; init; } = contract.Use is JsonUse.State or JsonUse.Value;

    /// <summary>A reply or claim only has to keep its data: no command will change it or look up its keys.</summary>
    private bool ChecksOnlyData { get; init; } = contract.Use == JsonUse.Reply;

    private bool IsClaim { get; init; }

    /// <summary>Returns the path of the first part that would come back different, with the remedy.</summary>
    /// <param name="json">The value as it was written. The writer replaces an unpaired surrogate with U+FFFD.</param>
    internal static string? FindLoss<T>(T value, JsonContract contract, ReadOnlySpan<byte> json)
    {
        bool checksText = contract.Use != JsonUse.Reply && json.IndexOf("\\uFFFD"u8) >= 0;
        return contract.Root.IsSafe && !checksText ? null : new Inspector(contract, checksText).Inspect(value);
    }

    /// <summary>Returns the first data in a proof's claim that its JSON omits, or throws if it is untyped.</summary>
    internal static string? FindUnsigned(object? claim, JsonContract contract) =>
        new Inspector(contract, checksText: true) { IsClaim = true, IsThorough = true, ChecksOnlyData = true }
            .Inspect(claim);

    internal string? Inspect(object? root) =>
        (VisitComparer(root, contract.Root, contract.Comparer, (contract.Reading.Type, ""))
            ?? Visit(root, contract.Root, isRoot: true)) is { } loss ? contract.Root.Type?.Name + loss : null;

    private string? Visit(object? value, Shape shape, bool isRoot = false)
    {
        if (value is null || (shape.IsSafe && !checksText))
        {
            return null;
        }

        if (IsClaim)
        {
            UntypedClaims.RequireAllWritten(value, shape.CaseOf(value), contract.Original.Options);
        }

        if (shape.Kind != Shape.Object && !shape.IsCollection)
        {
            return VisitScalar(value, shape);
        }

        RuntimeHelpers.EnsureSufficientExecutionStack();
        if ((value.GetType() == shape.Type ? shape : FindDerived(value, shape)) is not { } actual)
        {
            return $" holds a {value.GetType().Name}, which JSON would read as {shape.Type!.Name}. "
                + "Declare the exact type, or add a [JsonDerivedType] with a discriminator to the base type.";
        }

        if (!isRoot && IsSeenAgain(value, actual))
        {
            return contract.KeepsReferences || ChecksOnlyData ? null
                : " holds a mutable object that another member holds too, and JSON would make two of it. Store a copy "
                + "or an ID, use read-only types, or set ReferenceHandler to Preserve in the JSON context.";
        }

        return VisitParts(value, actual);
    }

    /// <summary>The generated code writes deeper than it reads.</summary>
    private string? VisitParts(object value, Shape shape)
    {
        string? loss = ++_depth > contract.MaxDepth && !contract.KeepsReferences ? UnserializableException.TooDeep
            : shape.IsCollection ? CollectionFields.FindLoss(value, shape, contract) ?? VisitItems(value, shape)
            : VisitMembers(value, shape) ?? FindUnwritten(value, shape);
        _depth--;
        return loss;
    }

    private readonly string? FindUnwritten(object owner, Shape shape)
    {
        if (comparers is not null)
        {
            return null;
        }

        if (shape.HasHiddenFields && HiddenFields.FindLoss(owner, shape, contract) is { } loss)
        {
            return loss;
        }

        bool mayOmit = shape.HasOmittedArguments && IsThorough;
        return mayOmit ? OmittedArguments.FindLoss(owner, shape, contract) : null;
    }

    private readonly string? VisitScalar(object value, Shape shape) =>
        shape.Type == typeof(object) && value is not JsonElement && !ChecksOnlyData
            ? $" is declared as object, so its {value.GetType().Name} would come back as a JsonElement. "
                + "Declare the exact type, or JsonElement."
        : value is string text && Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(text)) != text && shape != Shape.Any
            ? " has an unpaired surrogate, which JSON would replace. Do not cut a string inside a character."
        : null;

    private readonly Shape? FindDerived(object value, Shape shape)
    {
        if (shape.IsCollection)
        {
            // JSON reads an ICollection as a list, which would accept duplicates.
            bool losesSet = contract.Use == JsonUse.State && shape is { Kind: Shape.List, IsMutable: true }
                && Shape.IsSet(value.GetType()) && !ChecksOnlyData;
            return (shape.Type!.IsInterface || value is Array) && !losesSet ? shape : null;
        }

        foreach (Shape derived in shape.Cases.Values)
        {
            if (derived.Type == value.GetType())
            {
                return derived;
            }
        }

        return null;
    }

    private bool IsSeenAgain(object value, Shape shape)
    {
        if (IsClaim && !contract.KeepsReferences)
        {
            // A cycle that JSON cuts then ends at the depth limit.
            return false;
        }

        bool isTracked = ChecksOnlyData
            ? contract.Original.Options.ReferenceHandler is not null
            : shape.IsMutable || shape.IsCollection;
        if (!isTracked || value is ValueType or Array { Length: 0 })
        {
            return false;
        }

        if (_first.Value is null)
        {
            _first = (value, shape.IsMutable);
            return false;
        }

        _seen ??= new(ReferenceEqualityComparer.Instance) { [_first.Value] = _first.IsMutable };
        return !_seen.TryAdd(value, shape.IsMutable) && (shape.IsMutable || _seen[value]);
    }

    private string? VisitMembers(object owner, Shape shape)
    {
        foreach ((string name, ShapeMember member) in shape.Members)
        {
            if ((member.Shape.IsSafe && !checksText)
                || member.Source is not { Get: { } get } source || source is { Set: null, Parameter: null })
            {
                continue;
            }

            object? value = get(owner);
            if ((VisitComparer(value, member.Shape, source.Comparer, (shape.Type!, name))
                ?? Visit(value, member.Shape)) is { } loss)
            {
                return $".{name}{loss}";
            }
        }

        return null;
    }

    private string? VisitItems(object collection, Shape shape)
    {
        if (shape.Kind != Shape.Map)
        {
            return VisitEach(IsThorough ? Slice.ItemsOf(collection) : collection as IEnumerable, shape.Item);
        }

        if (collection is IDictionary || contract.Use == JsonUse.Value)
        {
            return VisitEntries(collection, shape);
        }

        if (!IsThorough || comparers is not null)
        {
            return null;
        }

        // Earlier releases accept anything here, so only what loses data is refused.
        _seenForData ??= new(ReferenceEqualityComparer.Instance);
        Inspector lenient = this with { ChecksOnlyData = true, _seen = _seenForData, _first = (collection, false) };
        return lenient.VisitEntries(collection, shape);
    }

    private string? VisitEntries(object map, Shape shape) =>
        VisitEach(MapEntries.KeysOf(map), shape.Key) ?? VisitEach(MapEntries.ValuesOf(map), shape.Item);

    private string? VisitEach(IEnumerable? items, Shape shape)
    {
        if (items is null || (shape.IsSafe && !checksText))
        {
            return null;
        }

        foreach (object? item in items)
        {
            if ((VisitComparer(item, shape, null, default) ?? Visit(item, shape)) is { } loss)
            {
                return "[]" + loss;
            }
        }

        return null;
    }

    private readonly string? VisitComparer(object? value, Shape shape, KeyComparer? restored, (Type, string) member)
    {
        if (value is null || shape.Kind is not (Shape.Map or Shape.Set) || ChecksOnlyData)
        {
            return null;
        }

        var actual = KeyComparer.Of(value, shape.Type!);
        bool isCollected = actual is not null && !KeyComparer.AreSame(actual, restored)
            && comparers?.TryAdd(member, actual) is not null;
        return isCollected || KeyComparer.AreSame(actual, restored)
            ? null
            : " would come back with another comparer. Use the default one, or the one that the property has in its "
                + "initializer or in the initial state.";
    }
}
