using System;
using System.Buffers;
using System.Text;

namespace CoreEngine.Yjs.Format;

/// <summary>The low five bits of a struct's first byte.</summary>
internal enum Kind : byte
{
    Collected, Deleted, Json, Binary, String, Embed, Format, Type, Any, Subdocument, Skip,

    /// <summary>Not in the format: a <see cref="StructBlock"/>.</summary>
    Block,
}

/// <summary>What reading a struct shows without decoding it.</summary>
/// <param name="IsPlain">It is no gap, and its flags are as <see cref="StructWriter"/> would write them.</param>
internal readonly record struct StructHead(
    Kind Kind, int End, (long Client, int Clock) Origin, (long Client, int Clock) RightOrigin, bool IsPlain);

/// <summary>A Yjs struct or a part of one: the consecutive clocks [Start, End) of one client.</summary>
/// <remarks>Each clock after the first has the clock before it as its origin. Slices share their content.</remarks>
internal sealed record Run(long Client, int Start, int End, Kind Kind)
{
    internal static readonly (long Client, int Clock) None = (-1, 0);

    internal (long Client, int Clock) Origin { get; init; } = None;

    internal (long Client, int Clock) RightOrigin { get; init; } = None;

    /// <summary>The encoded parent and map key. Empty if there is an origin, which implies both.</summary>
    internal byte[] Parent { get; init; } = [];

    internal bool HasKey { get; init; }

    /// <summary>The content of a string: one UTF-16 code unit for each clock.</summary>
    internal string Text { get; init; } = "";

    /// <summary>Other content, encoded: one value for each clock, between consecutive <see cref="Bounds"/>.</summary>
    internal byte[] Values { get; init; } = [];

    internal int[] Bounds { get; init; } = [];

    /// <summary>The index of the first clock in <see cref="Text"/> or <see cref="Bounds"/>.</summary>
    internal int Offset { get; init; }

    /// <summary>The structs of a <see cref="Kind.Block"/>, which has no other content and cannot be sliced.</summary>
    internal StructBlock? Block { get; init; }

    internal int Length => End - Start;

    internal int Structs => Block?.Count ?? 1;

    /// <summary>An estimate, with a typical header.</summary>
    internal long EncodedBytes => 12L + Parent.Length + Kind switch
    {
        Kind.String => Encoding.UTF8.GetByteCount(Characters),
        Kind.Block => Block!.Bytes.Length,
        _ => Kind > Kind.Deleted ? ValuesAt(0, Length).Length : 0,
    };

    internal ReadOnlySpan<char> Characters => Text.AsSpan(Offset, Length);

    /// <summary>Yjs replaces the halves of a surrogate pair that it splits, so true copies can differ.</summary>
    internal bool HasSplitPair => Kind == Kind.String && Characters.Contains('\uFFFD');

    /// <summary>The item that holds the parent type. None for a root type, or if an origin implies it.</summary>
    internal (long Client, int Clock) ParentItem()
    {
        var reader = new Lib0Reader(Parent);
        return Parent.Length > 0 && reader.ReadNumber() == 0 ? (reader.ReadNumber(), (int)reader.ReadNumber()) : None;
    }

    internal ReadOnlySpan<byte> ValuesAt(int index, int count) =>
        Values.AsSpan(Bounds[Offset + index]..Bounds[Offset + index + count]);

    internal Run Slice(int start, int end)
    {
        if (start == Start)
        {
            return end == End ? this : this with { End = end };
        }

        return this with
        {
            Start = start,
            End = end,
            Offset = Offset + (start - Start),
            Origin = Kind == Kind.Collected ? None : (Client, start - 1),
            Parent = [],
            HasKey = false,
        };
    }

    internal Run WithoutContent(bool deleted) =>
        deleted && Kind > Kind.Deleted ? this with { Kind = Kind.Deleted } : this;

    /// <summary>Returns true if the clock is an item whose origin is not the clock before it.</summary>
    internal bool BranchesAt(int clock) => clock == Start && Kind != Kind.Collected && Origin != (Client, Start - 1);

    /// <summary>Returns true if one struct can hold the previous run and this one.</summary>
    internal bool Continues(Run previous) =>
        Start == previous.End && Kind == previous.Kind && RightOrigin == previous.RightOrigin && !BranchesAt(Start)
        && CanJoin(Kind);

    internal static bool CanJoin(Kind kind) =>
        kind is Kind.Collected or Kind.Deleted or Kind.Json or Kind.String or Kind.Any;

    /// <summary>Takes the lesser of two versions of the same clocks; this instance if nothing changes.</summary>
    /// <remarks>Position ranks before content, so that dropping deleted content does not change the choice.</remarks>
    internal Run Resolve(Run other, bool keepsDeleted = false)
    {
        if (keepsDeleted && Kind != other.Kind && (Kind <= Kind.Deleted || other.Kind <= Kind.Deleted))
        {
            // A client that collects garbage must not erase the room's history.
            return Kind > other.Kind ? this : other;
        }

        int order = (Kind != Kind.Collected, RightOrigin, Origin, HasKey)
            .CompareTo((other.Kind != Kind.Collected, other.RightOrigin, other.Origin, other.HasKey));
        order = order != 0 ? order : Parent.AsSpan().SequenceCompareTo(other.Parent);
        order = order != 0 ? order : (int)Kind - (int)other.Kind;
        if (order != 0 || Kind <= Kind.Deleted)
        {
            return order > 0 ? other : this;
        }

        return Kind == Kind.String ? LeastText(other) : LeastValues(other);
    }

    /// <summary>Returns true if this version would change the held one other than by deleting it.</summary>
    internal bool Rewrites(Run? held)
    {
        Run? before = held?.WithoutContent(Kind == Kind.Deleted);
        return Kind != Kind.Collected && !ReferenceEquals(before, before?.Resolve(this));
    }

    private Run LeastText(Run other)
    {
        char[] least = Characters.ToArray();
        for (int i = 0; i < least.Length; i++)
        {
            least[i] = (char)Math.Min(least[i], other.Text[other.Offset + i]);
        }

        return Characters.SequenceEqual(least) ? this : this with { Text = new string(least), Offset = 0 };
    }

    private Run LeastValues(Run other)
    {
        var least = new ArrayBufferWriter<byte>();
        int[] bounds = new int[Length + 1];
        for (int i = 0; i < Length; i++)
        {
            least.Write((ValuesAt(i, 1).SequenceCompareTo(other.ValuesAt(i, 1)) <= 0 ? this : other).ValuesAt(i, 1));
            bounds[i + 1] = least.WrittenCount;
        }

        return ValuesAt(0, Length).SequenceEqual(least.WrittenSpan)
            ? this
            : this with { Values = least.WrittenSpan.ToArray(), Bounds = bounds, Offset = 0 };
    }
}
