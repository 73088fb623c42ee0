using System;
using System.Collections;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Text.Json;

namespace CoreEngine.Typed.Json;

/// <summary>JSON cannot carry a value. The message names the member and the remedy, and does not quote the runtime, so
/// a cached reply may hold it.</summary>
[SuppressMessage("Design", "CA1032", Justification = "it never leaves the engine")]
[SuppressMessage("Design", "CA1064", Justification = "it never leaves the engine")]
internal sealed class UnserializableException(string message, Exception? cause = null) : Exception(message, cause)
{
    internal const string TooDeep =
        " is nested too deeply, or has a cycle. Flatten it, or set MaxDepth or ReferenceHandler in the JSON context.";

    /// <summary>Finds the part of a value that made the serializer throw.</summary>
    internal UnserializableException(object? value, JsonContract contract, Exception cause)
        : this(contract.Root.Type?.Name + Locate(value, contract.Root, contract, 0), cause)
    {
    }

    /// <summary>Whether the value caused the error, so that every replica has it.</summary>
    internal static bool IsCausedByValue(Exception error) => error is JsonException or NotSupportedException
        or ArgumentException or InvalidOperationException or ArithmeticException or NullReferenceException
        or IndexOutOfRangeException or KeyNotFoundException;

    private static string Locate(object? value, Shape shape, JsonContract contract, int depth)
    {
        if (depth >= contract.MaxDepth)
        {
            return TooDeep;
        }

        shape = shape.CaseOf(value);
        foreach ((string name, ShapeMember member) in shape.Members)
        {
            if (JsonContract.Attempt(() => new[] { member.Source!.Get?.Invoke(value!) }) is not [var part])
            {
                return $".{name} throws when it is read. If it is computed, mark it with [JsonIgnore].";
            }

            if (part is not null && !member.Source!.CanCarry(part))
            {
                return $".{name}{Locate(part, member.Shape, contract, depth + 1)}";
            }
        }

        var items = ((value as IDictionary)?.Values ?? value) as IEnumerable;
        return shape is { Item.Type: { } type } && value is not Array { Rank: > 1 }
            && JsonContract.Attempt(() => items?.OfType<object>().FirstOrDefault(
                each => contract.Copy(each, type) is null)) is { } item
            ? "[]" + Locate(item, shape.Item, contract, depth + 1)
            : RemedyFor(value);
    }

    private static string RemedyFor(object? value) => value is double or float or Half
        ? " is NaN or infinite. Set NumberHandling to AllowNamedFloatingPointLiterals in the JSON context."
        : " cannot be written as JSON and read back. Declare a type that JSON supports, such as a list, a HashSet or "
            + "a dictionary with string or number keys, or add a JsonConverter.";
}
