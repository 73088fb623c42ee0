using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Json;

namespace CoreEngine.Yjs.Format;

/// <param name="Clocks">The clocks whose content the update holds.</param>
/// <param name="DecodedBytes">Roughly the heap that it takes once all its structs are decoded and merged.</param>
/// <param name="Error">Null if it is valid.</param>
internal readonly record struct UpdateSize(long Clocks, long DecodedBytes, string? Error);

/// <summary>Reads and validates version 1 of Yjs's update format (docs/internals/yjs.md).</summary>
internal static class YjsUpdate
{
    internal const int OriginFlag = 0x80;
    internal const int RightOriginFlag = 0x40;
    internal const int KeyFlag = 0x20;

    /// <summary>Clients decode values by recursion.</summary>
    internal const int ValueDepthMax = 256;

    /// <summary>Bounds the memory for one client's update, since a struct of two bytes takes about 160.</summary>
    internal const int PartsMax = 1_000_000;

    internal const string TooManyParts = "it has more than 1,000,000 clients, structs and deleted ranges";

    internal const string TooDeep = "a value is nested too deeply";

    internal const int DecodedPartBytes = 256;

    internal const byte BytesTag = 116;
    internal const byte ArrayTag = 117;
    internal const byte ObjectTag = 118;
    internal const byte StringTag = 119;
    internal const byte TrueTag = 120;
    internal const byte FalseTag = 121;
    internal const byte BigIntegerTag = 122;
    internal const byte DoubleTag = 123;
    internal const byte FloatTag = 124;
    internal const byte IntegerTag = 125;
    internal const byte NullTag = 126;
    internal const byte UndefinedTag = 127;

    // The shared types are array, map, text, XML element, XML fragment, XML hook and XML text.
    private const int XmlElementType = 3;
    private const int XmlHookType = 5;
    private const int TypeMax = 6;

    internal static bool TryValidate(ReadOnlySpan<byte> update, [NotNullWhen(false)] out string? error)
    {
        error = Read(update, null, null);
        return error is null;
    }

    /// <summary>Also limits the update's parts. A merged room may have more.</summary>
    internal static bool TryAccept(ReadOnlySpan<byte> update, [NotNullWhen(false)] out string? error)
    {
        long parts = PartsMax;
        error = Read(update, null, null, ref parts, out _);
        return error is null;
    }

    /// <summary>Validates an update, and counts what it holds.</summary>
    internal static UpdateSize Measure(ReadOnlySpan<byte> update)
    {
        long left = long.MaxValue;
        string? error = Read(update, null, null, ref left, out long clocks);
        return new(clocks, (2L * update.Length) + (DecodedPartBytes * (long.MaxValue - left)), error);
    }

    /// <summary>Adds the update's structs and deleted ranges to the lists. Returns the error, if any.</summary>
    /// <param name="blockStructs">The least number of structs in a <see cref="StructBlock"/>.</param>
    internal static string? Read(
        ReadOnlySpan<byte> update, List<Run>? runs, List<(long, int, int)>? deletions, int blockStructs = int.MaxValue)
    {
        long parts = long.MaxValue;
        return Read(update, runs, deletions, ref parts, out _, blockStructs);
    }

    private static string? Read(
        ReadOnlySpan<byte> update,
        List<Run>? runs,
        List<(long, int, int)>? deletions,
        ref long parts,
        out long clocks,
        int blockStructs = int.MaxValue)
    {
        clocks = 0;
        var reader = new Lib0Reader(update);
        HashSet<long> clients = [];
        for (int left = reader.ReadCount(); left > 0 && reader.Error is null; left--)
        {
            int structs = ReadParts(ref reader, ref parts);
            (long client, int clock) = ReadId(ref reader);
            reader.Require(clients.Add(client), "a client's structs are listed twice");
            if (structs > blockStructs)
            {
                StructBlock.ReadAll(ref reader, (client, clock), structs, blockStructs, runs!);
                continue;
            }

            for (; structs > 0 && reader.Error is null; structs--)
            {
                (Kind kind, int end, _, _, _) = ReadStruct(ref reader, client, clock, runs);
                clocks += kind is > Kind.Deleted and not Kind.Skip ? end - clock : 0;
                clock = end;
            }
        }

        clients.Clear();
        for (int left = reader.ReadCount(); left > 0 && reader.Error is null; left--)
        {
            long client = reader.ReadNumber();
            reader.Require(clients.Add(client), "a client's deletions are listed twice");
            for (int ranges = ReadParts(ref reader, ref parts), end = 0; ranges > 0 && reader.Error is null; ranges--)
            {
                // A client that has to postpone deletions stores them as unsigned differences.
                int start = (int)reader.ReadNumber(int.MaxValue);
                reader.Require(start >= end, "deleted ranges overlap or are out of order");
                end = EndOf(ref reader, start, reader.ReadNumber());
                deletions?.Add((client, start, end));
            }
        }

        return reader.Finish() ? null : reader.Error;
    }

    private static int ReadParts(ref Lib0Reader reader, ref long allowed)
    {
        int count = reader.ReadCount();
        allowed -= 1L + count;
        reader.Require(allowed >= 0, TooManyParts);
        return count;
    }

    private static (long Client, int Clock) ReadId(ref Lib0Reader reader) =>
        (reader.ReadNumber(), (int)reader.ReadNumber(int.MaxValue));

    private static int EndOf(ref Lib0Reader reader, int start, long length)
    {
        reader.Require(length > 0, "a length is zero");
        reader.Require(start + length <= int.MaxValue, "a clock is out of range");
        return reader.Error is null ? start + (int)length : start;
    }

    /// <param name="runs">Gets the struct, unless it is a gap. Null only validates it.</param>
    internal static StructHead ReadStruct(ref Lib0Reader reader, long client, int clock, List<Run>? runs)
    {
        byte info = reader.ReadByte();
        var kind = (Kind)(info & 0x1F);
        if (kind is Kind.Collected or Kind.Skip)
        {
            reader.Require(info == (byte)kind, "a struct that is not an item has an item's flags");
            int last = EndOf(ref reader, clock, reader.ReadNumber());
            (kind == Kind.Skip ? null : runs)?.Add(new Run(client, clock, last, kind));
            return new(kind, last, Run.None, Run.None, IsPlain: kind != Kind.Skip);
        }

        (long, int) origin = (info & OriginFlag) != 0 ? ReadReference(ref reader, client, clock) : Run.None;
        (long, int) right = (info & RightOriginFlag) != 0 ? ReadReference(ref reader, client, clock) : Run.None;
        bool hasParent = (info & (OriginFlag | RightOriginFlag)) == 0;
        bool hasKey = hasParent && (info & KeyFlag) != 0;
        ReadOnlySpan<byte> parent = hasParent ? ReadParent(ref reader, client, clock, hasKey) : default;
        (int length, int[] bounds) = (0, []);
        ReadOnlySpan<byte> content = kind == Kind.String ? reader.ReadString(out length)
            : kind == Kind.Deleted ? default
            : ReadValues(ref reader, kind, runs is not null, out length, out bounds);
        int end = EndOf(ref reader, clock, kind == Kind.Deleted ? reader.ReadNumber() : length);
        runs?.Add(new Run(client, clock, end, kind)
        {
            Origin = origin,
            RightOrigin = right,
            Parent = parent.ToArray(),
            HasKey = hasKey,
            Text = kind == Kind.String ? Encoding.UTF8.GetString(content) : "",
            Values = kind == Kind.String ? [] : content.ToArray(),
            Bounds = bounds,
        });
        return new(kind, end, origin, right, IsPlain: hasParent || (info & KeyFlag) == 0);
    }

    private static (long, int) ReadReference(ref Lib0Reader reader, long client, int clock)
    {
        // A client waits for another's missing item, but throws on a missing item of the same author.
        (long Client, int Clock) id = ReadId(ref reader);
        reader.Require(id.Client != client || id.Clock < clock, "an item refers to itself or to its author's future");
        return id;
    }

    private static ReadOnlySpan<byte> ReadParent(scoped ref Lib0Reader reader, long client, int clock, bool hasKey)
    {
        ReadOnlySpan<byte> start = reader.Rest;
        bool isRoot = reader.ReadNumber(max: 1) == 1;
        if (isRoot)
        {
            reader.ReadString();
        }
        else
        {
            ReadReference(ref reader, client, clock);
        }

        if (hasKey)
        {
            reader.ReadString();
        }

        return reader.Since(start);
    }

    private static ReadOnlySpan<byte> ReadValues(
        scoped ref Lib0Reader reader, Kind kind, bool needsBounds, out int count, out int[] bounds)
    {
        count = kind is Kind.Json or Kind.Any ? reader.ReadCount() : 1;
        bounds = needsBounds ? new int[1 + count] : [];
        ReadOnlySpan<byte> start = reader.Rest;
        for (int i = 1; i <= count && reader.Error is null; i++)
        {
            SkipValue(ref reader, kind);
            if (needsBounds)
            {
                bounds[i] = reader.Since(start).Length;
            }
        }

        return reader.Since(start);
    }

    private static void SkipValue(ref Lib0Reader reader, Kind kind)
    {
        switch (kind)
        {
            case Kind.Binary:
                reader.ReadBytes();
                break;
            case Kind.Json or Kind.Embed or Kind.Format:
                if (kind == Kind.Format)
                {
                    reader.ReadString(); // The attribute's name.
                }

                ReadOnlySpan<byte> json = reader.ReadString();
                bool undefined = kind == Kind.Json && json.SequenceEqual("undefined"u8);
                reader.Require(undefined || IsJson(json), "a value is not JSON, or is nested too deeply");
                break;
            case Kind.Type:
                if (reader.ReadNumber(TypeMax) is XmlElementType or XmlHookType)
                {
                    reader.ReadString(); // Its name.
                }

                break;
            case Kind.Subdocument:
                reader.ReadString();
                reader.Require(reader.ReadByte() == ObjectTag, "a subdocument's options are not an object");
                SkipMembers(ref reader, 1, options: true);
                break;
            default:
                reader.Require(kind == Kind.Any, "a content kind is unknown");
                SkipAny(ref reader, 0);
                break;
        }
    }

    /// <summary>Returns true if JavaScript's JSON.parse accepts the text, and its depth is within the limit.</summary>
    internal static bool IsJson(ReadOnlySpan<byte> text)
    {
        var json = new Utf8JsonReader(text, new JsonReaderOptions { MaxDepth = ValueDepthMax });
        try
        {
            return json.Read() && json.TrySkip() && !json.Read();
        }
        catch (JsonException)
        {
            return false;
        }
    }

    private static void SkipAny(ref Lib0Reader reader, int depth)
    {
        reader.Require(depth <= ValueDepthMax, TooDeep);
        byte tag = reader.ReadByte();
        switch (tag)
        {
            case BytesTag:
                reader.ReadBytes();
                break;
            case ArrayTag:
                for (int left = reader.ReadCount(); left > 0 && reader.Error is null; left--)
                {
                    SkipAny(ref reader, depth + 1);
                }

                break;
            case ObjectTag:
                SkipMembers(ref reader, depth + 1, options: false);
                break;
            case StringTag:
                reader.ReadString();
                break;
            case BigIntegerTag or DoubleTag:
                reader.Take(sizeof(double));
                break;
            case FloatTag:
                reader.Take(sizeof(float));
                break;
            case IntegerTag: // Signed: one more bit than an unsigned one.
                reader.ReadNumber((2 * Lib0Reader.IntegerMax) + 1);
                break;
            default:
                reader.Require(tag is TrueTag or FalseTag or NullTag or UndefinedTag, "a value's type is unknown");
                break;
        }
    }

    private static void SkipMembers(ref Lib0Reader reader, int depth, bool options)
    {
        for (int left = reader.ReadCount(); left > 0 && reader.Error is null; left--)
        {
            // A client accepts these members, and throws later, when it encodes or collects the value.
            ReadOnlySpan<byte> key = reader.ReadString();
            bool reserved = options && (key.SequenceEqual("guid"u8) || key.SequenceEqual("gcFilter"u8));
            reader.Require(!reserved, "a subdocument has a reserved option");
            bool disguised = key.SequenceEqual("__proto__"u8) && reader.Rest is [BytesTag, ..];
            reader.Require(!disguised, "an object's prototype is a byte array");
            SkipAny(ref reader, depth);
        }
    }
}
