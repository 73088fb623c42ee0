using System;
using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Linq;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using System.Threading;

namespace CoreEngine.Typed.Json;

/// <summary>Hashes and compares JSON, ignoring the order of members, dictionaries and sets.</summary>
/// <remarks>Empty values hash to zero, and members with their initial value are skipped, so that an unused member
/// changes nothing.</remarks>
internal sealed class JsonTree(bool includesComputed = false, CancellationToken cancellationToken = default)
{
    /// <summary>The serializer has its own limit, and this is the writer's.</summary>
    internal static JsonDocumentOptions Deep => new() { MaxDepth = 1000 };

    /// <summary>False once it has hashed an array that may be a set in a converter's own format.</summary>
    internal bool IsConclusive { get; private set; } = true;

    internal static bool HasText(JsonElement value, string? text) =>
        text is not null && Ascii.Equals(JsonMarshal.GetRawUtf8Value(value), text);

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
    internal static string? FindLoss(ReadOnlySpan<byte> json, object? copy, JsonContract contract, bool isOld = false)
    {
        var again = new ArrayBufferWriter<byte>(json.Length + 256);
        JsonOutput.Write(again, copy, isOld ? contract.Original : contract.Writing);
        if (json.SequenceEqual(again.WrittenSpan))
        {
            return null;
        }

        JsonElement left = JsonElement.Parse(json, Deep), right = JsonElement.Parse(again.WrittenSpan, Deep);
        string? path = new JsonTree().FindDifference(left, right, contract.Shape);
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

    internal ulong Hash(JsonElement value, Shape shape)
    {
        cancellationToken.ThrowIfCancellationRequested();
        ulong hash = 0;
        if (value.ValueKind == JsonValueKind.Array)
        {
            IsConclusive &= shape.IsCollection || value.GetArrayLength() < 2;
            foreach (JsonElement item in value.EnumerateArray())
            {
                ulong part = Hash(item, shape.Item);
                hash = shape.Kind == Shape.Set ? unchecked(hash + Mix(0, part)) : Mix(hash, part);
            }
        }
        else if (value.ValueKind == JsonValueKind.Object)
        {
            shape = shape.CaseOf(value) ?? Shape.Any;
            foreach (JsonProperty member in value.EnumerateObject())
            {
                hash = unchecked(hash + Hash(member, shape));
            }
        }
        else if (JsonMarshal.GetRawUtf8Value(value) is var text && !IsZero(text))
        {
            hash = Hash(WithoutZone(text.Trim((byte)'"'), shape)) ^ (ulong)value.ValueKind;
        }

        return hash;
    }

    internal ulong Hash(JsonProperty property, Shape owner)
    {
        ShapeMember? member = owner.Members.Count == 0 ? null : owner.Members.GetValueOrDefault(property.Name);
        if (member is { IsComputed: true } && !includesComputed)
        {
            return 0;
        }

        ulong hash = Hash(property.Value, owner.ValueOf(member));
        bool isUnused = member is not null && (IsComposite(property.Value)
            ? hash == 0
            : HasText(property.Value, member.Initial) || (hash == 0 && IsEmpty(member.Initial)));
        return isUnused ? 0 : Mix(Hash(WithoutZone(JsonMarshal.GetRawUtf8PropertyName(property), owner.Key)), hash);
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
