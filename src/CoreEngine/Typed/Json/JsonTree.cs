using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using System.Threading;

namespace CoreEngine.Typed.Json;

/// <summary>Hashes and compares JSON, ignoring the order of members, dictionaries and sets.</summary>
/// <remarks>Empty values hash to zero, and members with their initial value are skipped, so that an unused member
/// changes nothing.</remarks>
internal sealed class JsonTree(bool includesComputed = false, CancellationToken cancellationToken = default)
{
    /// <summary>A longer text is worth some time to avoid a copy.</summary>
    internal const int LargeBytes = 1024 * 1024;

    /// <summary>The serializer has its own limit, and this is the writer's.</summary>
    internal static JsonDocumentOptions Deep => new() { MaxDepth = 1000 };

    /// <summary>False once it has hashed an array that may be a set in a converter's own format.</summary>
    internal bool IsConclusive { get; private set; } = true;

    /// <summary>Tells null from other empty values, and skips no initial value. A missing member counts as null.
    /// </summary>
    internal bool IsExact { get; init; }

    internal static bool HasText(JsonElement value, string? text) =>
        text is not null && Ascii.Equals(JsonMarshal.GetRawUtf8Value(value), text);

    /// <summary>Space for a similar text. A writer asks for more than it fills, and a full buffer doubles.</summary>
    internal static int CapacityFor(ReadOnlySpan<byte> json) =>
        (int)long.Min((json.Length * 17L / 16) + 256, Array.MaxLength);

    internal static bool IsEmpty(string? text) => text is null or "null" or "0" or "false" or "\"\"" or "[]" or "{}";

    internal static bool IsComposite(JsonElement value) =>
        value.ValueKind is JsonValueKind.Object or JsonValueKind.Array;

    internal static ulong Hash(string text) => Hash(Encoding.UTF8.GetBytes(text));

    internal static ulong Hash(ReadOnlySpan<byte> bytes)
    {
        ulong hash = (ulong)bytes.Length;
        for (; bytes.Length >= sizeof(ulong); bytes = bytes[sizeof(ulong)..])
        {
            hash = Mix(hash, BinaryPrimitives.ReadUInt64LittleEndian(bytes));
        }

        Span<byte> last = stackalloc byte[sizeof(ulong)];
        last.Clear();
        bytes.CopyTo(last);
        return Mix(hash, BinaryPrimitives.ReadUInt64LittleEndian(last));
    }

    /// <summary>The finalizer of SplitMix64.</summary>
    internal static ulong Mix(ulong left, ulong right)
    {
        unchecked
        {
            ulong mixed = ((left + 1) * 0x9E3779B97F4A7C15) ^ right;
            mixed = (mixed ^ (mixed >> 30)) * 0xBF58476D1CE4E5B9;
            mixed = (mixed ^ (mixed >> 27)) * 0x94D049BB133111EB;
            return mixed ^ (mixed >> 31);
        }
    }

    /// <summary>Says which part of a value's JSON differs from that of its copy, if any.</summary>
    /// <param name="isOld">The bytes must be equal, since 0.2.0 may omit a value that is not the initial one.</param>
    /// <param name="type">What wrote the JSON, if that was not the contract's usual writer.</param>
    internal static string? FindLoss(
        ReadOnlySpan<byte> json, object? copy, JsonContract contract, bool isOld = false, JsonTypeInfo? type = null)
    {
        type ??= isOld ? contract.Original : contract.Writing;
        if (json.Length > LargeBytes && IsWrittenAs(json, copy, type))
        {
            return null;
        }

        var again = new ArrayBufferWriter<byte>(CapacityFor(json));
        JsonOutput.Write(again, copy, type);
        if (json.SequenceEqual(again.WrittenSpan))
        {
            return null;
        }

        // Earlier releases let a setter turn null into an empty value, in all that a state machine handles.
        var whole = new JsonTree(includesComputed: true) { IsExact = contract.Use == JsonUse.Value };
        if (!isOld && whole.Hash(json, contract.Shape) == whole.Hash(again.WrittenSpan, contract.Shape))
        {
            return null;
        }

        return DescribeLoss(JsonElement.Parse(json, Deep), JsonElement.Parse(again.WrittenSpan, Deep), contract, isOld);
    }

    private static string? DescribeLoss(JsonElement left, JsonElement right, JsonContract contract, bool isOld)
    {
        string? path = new JsonTree().FindDifference(left, right, contract.Shape);
        if (path is null && contract.Use == JsonUse.Value)
        {
            return FindLostNull(left, right, contract);
        }

        if (path is null && contract.Use == JsonUse.State
            && new JsonTree(includesComputed: true).FindDifference(left, right, contract.Shape) is { } computed)
        {
            return $"{contract.Root.Type?.Name}{computed} is computed, and differs after the state is read back. If it "
                + "depends on the clock, mark it with [JsonIgnore]. Otherwise keep its inputs in public properties.";
        }

        return path is null && !isOld
            ? null
            : $"{contract.Root.Type?.Name}{path} changes when it is serialized and read back. Give it a public setter "
                + "or a constructor parameter that keeps the value, and use a list instead of a stack.";
    }

    /// <summary>Whether a copy has the data of some JSON, with the same nulls.</summary>
    internal static bool IsExactCopy(ReadOnlySpan<byte> json, object? copy, JsonTypeInfo type, Shape shape)
    {
        var again = new ArrayBufferWriter<byte>(CapacityFor(json));
        JsonOutput.Write(again, copy, type);
        var exact = new JsonTree { IsExact = true };
        return json.SequenceEqual(again.WrittenSpan) || exact.Hash(json, shape) == exact.Hash(again.WrittenSpan, shape);
    }

    internal ulong Hash(JsonElement value, Shape shape) => Hash(JsonMarshal.GetRawUtf8Value(value), shape);

    internal ulong Hash(ReadOnlySpan<byte> json, Shape shape)
    {
        var value = new JsonCursor(json);
        return Hash(ref value, shape);
    }

    internal ulong Hash(JsonProperty property, Shape owner)
    {
        var value = new JsonCursor(JsonMarshal.GetRawUtf8Value(property.Value));
        return HashMember(JsonMarshal.GetRawUtf8PropertyName(property), ref value, owner);
    }

    private ulong Hash(ref JsonCursor value, Shape shape)
    {
        cancellationToken.ThrowIfCancellationRequested();
        ulong hash = IsExact && value.Kind != JsonValueKind.Null ? (ulong)value.Kind : 0;
        if (value.Kind == JsonValueKind.Array)
        {
            for (int index = 0; value.NextItem(); index++)
            {
                IsConclusive &= shape.IsCollection || index == 0;
                ulong part = Hash(ref value, shape.Item);
                hash = shape.Kind == Shape.Set ? unchecked(hash + Mix(0, part)) : Mix(hash, part);
            }
        }
        else if (value.Kind == JsonValueKind.Object)
        {
            shape = value.CaseIn(shape) ?? Shape.Any;
            while (value.NextMember(out ReadOnlySpan<byte> name))
            {
                hash = unchecked(hash + HashMember(name, ref value, shape));
            }
        }
        else if (value.Take() is var text && !IsZero(text))
        {
            hash = Hash(WithoutZone(text.Trim((byte)'"'), shape)) ^ (ulong)value.Kind;
        }

        return hash;
    }

    private ulong HashMember(scoped ReadOnlySpan<byte> name, ref JsonCursor value, Shape owner)
    {
        ShapeMember? member =
            owner.Members.Count == 0 ? null : owner.Members.GetValueOrDefault(JsonCursor.Unescape(name));
        if (member is { IsComputed: true } && !includesComputed)
        {
            _ = value.Take();
            return 0;
        }

        bool isComposite = value.Kind is JsonValueKind.Object or JsonValueKind.Array;
        ulong hash = Hash(ref value, owner.ValueOf(member));
        bool isUnused = member is not null && (isComposite || IsExact
            ? hash == 0
            : Ascii.Equals(value.Take(), member.Initial) || (hash == 0 && IsEmpty(member.Initial)));
        return isUnused ? 0 : Mix(Hash(WithoutZone(name, owner.Key)), hash);
    }

    /// <summary>Starts from the copy, since the JSON of the original may omit a null.</summary>
    private static string? FindLostNull(JsonElement original, JsonElement copy, JsonContract contract)
    {
        if (new JsonTree { IsExact = true }.FindDifference(copy, original, contract.Shape) is not { } path)
        {
            return null;
        }

        return $"{contract.Root.Type?.Name}{path} changes between null and an empty value when it is read back. "
            + "Give it an initializer with the value that its setter or constructor would choose.";
    }

    private static bool IsWrittenAs(ReadOnlySpan<byte> json, object? value, JsonTypeInfo type)
    {
        using var again = new HashingWriter();
        JsonOutput.Write(again, value, type);
        return again.Matches(json);
    }

    private static bool IsZero(ReadOnlySpan<byte> text) =>
        text is [(byte)'0'] or [(byte)'"', (byte)'"'] or [(byte)'n' or (byte)'f', ..];

    /// <summary>A local time is written with the offset of the machine's zone.</summary>
    private static ReadOnlySpan<byte> WithoutZone(ReadOnlySpan<byte> text, Shape shape) =>
        shape.Kind == nameof(DateTime) && text.Length > 19 && text[19..].IndexOfAny("Z+-\\"u8) is >= 0 and var zone
            ? text[..(19 + zone)]
            : text;

    private string? FindDifference(JsonElement left, JsonElement right, Shape shape)
    {
        if (Hash(left, shape) == Hash(right, shape))
        {
            return null;
        }

        IEnumerable<string?> inner = [];
        if (left.ValueKind == JsonValueKind.Object && right.ValueKind == JsonValueKind.Object)
        {
            shape = shape.CaseOf(left) ?? Shape.Any;
            HashSet<ulong> kept = [0, .. right.EnumerateObject().Select(member => Hash(member, shape))];
            inner = left.EnumerateObject().Where(member => !kept.Contains(Hash(member, shape))).Select(member =>
                (shape.Kind == Shape.Map ? "[]" : "." + member.Name)
                + (right.TryGetProperty(member.Name, out JsonElement other) ? FindDifference(
                    member.Value, other, shape.ValueOf(shape.Members.GetValueOrDefault(member.Name))) : ""));
        }
        else if (left.ValueKind == JsonValueKind.Array && right.ValueKind == JsonValueKind.Array)
        {
            inner = left.EnumerateArray().Zip(right.EnumerateArray(), (one, other) =>
                FindDifference(one, other, shape.Item) is { } path ? "[]" + path : null);
        }

        return inner.FirstOrDefault(static path => path is not null) ?? "";
    }
}
