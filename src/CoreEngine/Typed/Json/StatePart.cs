using System;
using System.Collections;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Reflection;
using System.Text.Json;

namespace CoreEngine.Typed.Json;

/// <summary>A value in a state, and where it is held.</summary>
/// <param name="key">A <see cref="JsonMember"/>, a dictionary's key, a list's index or a set's item.</param>
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "the caller checks the result")]
internal sealed class StatePart(JsonContract contract, StatePart? owner, object? key, Shape shape, object? value)
{
    private bool _isChanged;

    internal StatePart? Owner => owner;

    internal Shape Shape => shape;

    internal object? Value { get; private set; } = value;

    /// <summary>It does not depend on the order of a dictionary or set, and has no white space.</summary>
    internal string Path => field ??= owner is null ? "" : owner.Path + key switch
    {
        JsonMember member => $".{Uri.EscapeDataString(member.Property.Name)}/",
        string text => $"[{Uri.EscapeDataString(text)}]/",
        int index => FormattableString.Invariant($"[{index}]/"),
        _ => $"[{Hash(key, owner.Shape.Kind == Shape.Map ? owner.Shape.Key : shape):x}]/",
    };

    /// <summary>Its field is null, and its getter returns something else.</summary>
    internal bool HidesNull =>
        Value is null && key is JsonMember { HiddenField: not null } member && member.Get!(owner!.Value!) is not null;

    internal string Json => Render(Value);

    private object? Key => key;

    /// <param name="wanted">Parts with other shapes are left out, unless they may hide a null.</param>
    internal IEnumerable<StatePart> Parts(HashSet<Shape> wanted)
    {
        if (shape.Kind == Shape.Object && Value is not null)
        {
            return from member in shape.CaseOf(Value).Members.Values
                   where member.Source!.Get is not null && (member.Source.MayHideNull || wanted.Contains(member.Shape))
                   select new StatePart(contract, this, member.Source, member.Shape, member.Source!.Held(Value));
        }

        return wanted.Contains(shape.Item) ? Items() : [];
    }

    /// <summary>Takes a value that has the same JSON. A migration may have made them differ.</summary>
    internal void Share(object? other)
    {
        if (shape.Type?.IsInstanceOfType(other) == true && Render(other) == Json)
        {
            (Value, _isChanged) = (other, true);
        }
    }

    /// <summary>Whether its getter would return the same if its field were null.</summary>
    internal bool ShowsDefault()
    {
        if (key is not JsonMember { MayHideNull: true, HiddenField: { } field } member || owner!.Value is not { } it)
        {
            return false;
        }

        string? Shown() => JsonContract.Attempt(() => member.Render(member.Get!(it)));
        (string? before, object? held) = (Shown(), field.GetValue(it));
        field.SetValue(it, null);
        bool isSame = Shown() == before;
        field.SetValue(it, held);
        return isSame;
    }

    internal void Clear()
    {
        if (ShowsDefault())
        {
            ((JsonMember)key!).HiddenField!.SetValue(owner!.Value, null);
            owner._isChanged = true;
        }
    }

    /// <summary>Writes the changes of its parts to its value. Their own parts must have been stored.</summary>
    internal void Store(IEnumerable<StatePart> parts)
    {
        foreach (StatePart part in parts.Where(static part => part._isChanged))
        {
            _isChanged = true;
            switch (Value, part.Key)
            {
                case (_, JsonMember member):
                    member.Hold(Value!, part.Value);
                    break;
                case (IDictionary { IsReadOnly: false } map, _):
                    map[part.Key!] = part.Value;
                    break;
                case (IList { IsReadOnly: false } list, int index):
                    list[index] = part.Value;
                    break;
                case (_, int index) when Slice.Of(Value) is (Array array, var offset, _):
                    array.SetValue(part.Value, offset + index);
                    break;
                default:
                    Refill(parts);
                    return;
            }
        }
    }

    private IEnumerable<StatePart> Items()
    {
        StatePart Item(object? item, object? at) => new(contract, this, at, shape.Item, item);
        if (shape.Kind != Shape.Map)
        {
            return Slice.ItemsOf(Value)?.Cast<object?>()
                .Select((item, index) => Item(item, shape.Kind == Shape.Set ? item : index)) ?? [];
        }

        // With references, an object has the first path that leads to it.
        IEnumerable<StatePart> entries =
            Value is IDictionary map ? map.Values.Cast<object?>().Zip(map.Keys.Cast<object?>(), Item) : [];
        return contract.KeepsReferences ? entries.OrderBy(static each => each.Path, StringComparer.Ordinal) : entries;
    }

    /// <summary>For sets, queues and immutable collections. The methods of the last return a new one.</summary>
    private void Refill(IEnumerable<StatePart> parts)
    {
        Type type = Value!.GetType();
        MethodInfo? Find(string name) => type.GetMethod(name, type.GenericTypeArguments);
        if (type.GetMethod("Clear", []) is { } clear && (Find("Add") ?? Find("Enqueue") ?? Find("AddLast")) is { } add)
        {
            Value = clear.Invoke(Value, null) ?? Value;
            foreach (StatePart part in parts)
            {
                object? result = add.Invoke(Value, shape.Kind == Shape.Map ? [part.Key, part.Value] : [part.Value]);
                Value = add.ReturnType == type ? result : Value;
            }
        }
    }

    private string Render(object? part) => StateJson.SortedText(
        JsonSerializer.SerializeToElement(part, contract.Reading.Options.GetTypeInfo(shape.Type!)), shape);

    private ulong Hash(object? part, Shape declared) => part is null || declared.Type is not { } type
        ? 0
        : new JsonTree().Hash(
            JsonSerializer.SerializeToElement(part, contract.Reading.Options.GetTypeInfo(type)), declared);
}
