using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using System.Threading;

namespace CoreEngine.Typed.Codecs;

/// <summary>Hashes JSON, ignoring the order of members, dictionaries and sets.</summary>
/// <remarks>Empty values hash to zero, and members with their initial value are skipped, so that an unused member
/// changes nothing.</remarks>
internal sealed class JsonTree(CancellationToken cancellationToken = default)
{
    /// <summary>The serializer has its own limit, and this is the writer's.</summary>
    internal static JsonDocumentOptions Deep => new() { MaxDepth = 1000 };

    /// <summary>False once it has hashed an array that its shape does not describe, which may be a set.</summary>
    internal bool IsConclusive { get; private set; } = true;

    /// <summary>It has hashed a text for which <see cref="Shape.IsUnsettled"/> is true.</summary>
    internal bool IsUnsettled { get; private set; }

    /// <param name="text">It has the spelling of 0.6.0, and the value may have the compact one.</param>
    internal static bool HasText(JsonElement value, string? text) => text is not null
        && (Ascii.Equals(JsonMarshal.GetRawUtf8Value(value), text)
            || (JsonStrings.HasCodes(text)
                && JsonStrings.Normalize(value.GetRawText()) == JsonStrings.Normalize(text)));

    /// <summary>Space for a similar text. A writer asks for more than it fills, and a full buffer doubles.</summary>
    internal static int CapacityFor(ReadOnlySpan<byte> json) =>
        (int)long.Min((json.Length * 17L / 16) + 256, Array.MaxLength);

    internal static bool IsComposite(JsonElement value) =>
        value.ValueKind is JsonValueKind.Object or JsonValueKind.Array;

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

    internal ulong Hash(JsonElement value, Shape shape) => Hash(JsonMarshal.GetRawUtf8Value(value), shape);

    internal ulong Hash(ReadOnlySpan<byte> json, Shape shape)
    {
        var value = new JsonCursor(json);
        return Hash(ref value, shape);
    }

    /// <summary>Two releases may mark different collections of an equal state, so marks do not count.</summary>
    private ulong Hash(ref JsonCursor value, Shape shape)
    {
        string? mark = shape.Comparer is not null && ComparerMark.TryEnter(ref value, out string? name) ? name : null;
        ulong hash = HashUnmarked(ref value, shape);
        ComparerMark.Leave(ref value, mark);
        return hash;
    }

    private ulong HashUnmarked(ref JsonCursor value, Shape shape)
    {
        cancellationToken.ThrowIfCancellationRequested();
        ulong hash = 0;
        if (value.Kind == JsonValueKind.Array && shape.Instances is not [])
        {
            // A twin counts as its static instance, which it is on a replica that has restored the fields of 0.6.0.
            hash = value.NextItem() ? Hash(ref value, shape) : 0;
            while (value.NextItem())
            {
                _ = value.Take();
            }
        }
        else if (value.Kind == JsonValueKind.Array)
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
            IsUnsettled |= shape.IsUnsettled(text.Trim((byte)'"'));
            hash = Hash(WithoutZone(text.Trim((byte)'"'), shape)) ^ (ulong)value.Kind;
        }

        return hash;
    }

    private ulong HashMember(scoped ReadOnlySpan<byte> name, ref JsonCursor value, Shape owner)
    {
        ShapeMember? member =
            owner.Members.Count == 0 ? null : owner.Members.GetValueOrDefault(JsonCursor.Unescape(name));
        if (member is { IsComputed: true })
        {
            _ = value.Take();
            return 0;
        }

        IsUnsettled |= owner.Key.IsUnsettled(name);
        bool isComposite = value.Kind is JsonValueKind.Object or JsonValueKind.Array;
        ulong hash = Hash(ref value, owner.ValueOf(member));
        bool isUnused = member is not null && (isComposite
            ? hash == 0
            : Ascii.Equals(value.Take(), member.Initial) || (hash == 0 && IsEmpty(member.Initial)));
        return isUnused ? 0 : Mix(Hash(WithoutZone(name, owner.Key)), hash);
    }

    private static bool IsEmpty(string? text) => text is null or "null" or "0" or "false" or "\"\"" or "[]" or "{}";

    private static bool IsZero(ReadOnlySpan<byte> text) =>
        text is [(byte)'0'] or [(byte)'"', (byte)'"'] or [(byte)'n' or (byte)'f', ..];

    /// <summary>A local time is written with the offset of the machine's zone.</summary>
    private static ReadOnlySpan<byte> WithoutZone(ReadOnlySpan<byte> text, Shape shape) =>
        shape.Kind == nameof(DateTime) && text.Length > 19 && text[19..].IndexOfAny("Z+-\\"u8) is >= 0 and var zone
            ? text[..(19 + zone)]
            : text;
}
