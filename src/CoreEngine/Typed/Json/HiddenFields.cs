using System;
using System.Collections;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Linq;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace CoreEngine.Typed.Json;

/// <summary>Checks the fields behind getters that the application wrote, which may round or filter them.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = "trimming only makes the check find less")]
internal static class HiddenFields
{
    private const int DepthMax = 6;

    /// <summary>A field survives if its getter shows all of it, or if a copy of its owner has it too.</summary>
    internal static string? FindLoss(object owner, Shape shape, JsonContract contract)
    {
        object? copy = null;
        foreach ((string name, ShapeMember member) in shape.Members)
        {
            // The getter runs before the field is read, because it may fill a cache.
            if (member.Source is not { HiddenField: { } field, Get: { } get }
                || ShowsAll(get(owner), field.GetValue(owner)))
            {
                continue;
            }

            // If no copy can be made, reading the snapshot back reports why.
            copy ??= contract.Copy(owner, shape.Type!);
            if (copy is not null && Describe(owner, member.Source, contract) != Describe(copy, member.Source, contract))
            {
                return $".{name} does not return all that its field holds, and JSON would lose the rest. Return the "
                    + "field unchanged, and round or filter in a method or in a property with [JsonIgnore].";
            }
        }

        return null;
    }

    /// <summary><see cref="StateLinks"/> carries a field that is null.</summary>
    private static bool ShowsAll(object? shown, object? held) => held is null || Equals(shown, held)
        || (shown is IEnumerable view && held is IEnumerable items and not ValueType
            && view.Cast<object>().SequenceEqual(items.Cast<object>()));

    private static string? Describe(object owner, JsonMember member, JsonContract contract) =>
        JsonContract.Attempt(() =>
        {
            _ = member.Get!(owner);
            return Describe(member.HiddenField!.GetValue(owner), contract.Original.Options, DepthMax);
        });

    /// <summary>Equal data gives equal text.</summary>
    private static string Describe(object? value, JsonSerializerOptions options, int depth)
    {
        if (value is null or string || depth == 0)
        {
            return value is string content ? $"'{content}" : "null";
        }

        Type type = value.GetType();
        if (value is not IEnumerable && DescribeWhole(value, options) is { } whole)
        {
            return whole;
        }

        IEnumerable<string> parts = PartsOf(value).Select(part => Describe(part, options, depth - 1))
            .Select(static text => $"{text.Length}:{text}");
        return string.Concat(Shape.HasKeys(type) ? parts.Order(StringComparer.Ordinal) : parts);
    }

    /// <summary>The runtime's classes have caches and spare capacity, so their text is compared, not their fields.
    /// </summary>
    private static string? DescribeWhole(object value, JsonSerializerOptions options)
    {
        Type type = value.GetType();
        return options.TryGetTypeInfo(type, out JsonTypeInfo? json) && JsonContract.For(json, JsonUse.State) is var own
            ? StateJson.SortedText(JsonSerializer.SerializeToElement(value, own.Writing), own.Shape)
            : type.IsPrimitive || value is Delegate || (type.IsClass && type.Namespace?.Split('.')[0] == nameof(System))
            ? Convert.ToString(value, CultureInfo.InvariantCulture)
            : null;
    }

    private static IEnumerable<object?> PartsOf(object value) => (value as IEnumerable)?.Cast<object?>()
        ?? value.GetType().GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic)
            .Where(static field => !field.IsDefined(typeof(JsonIgnoreAttribute)))
            .Select(field => field.GetValue(value));
}
