using System;
using System.Buffers;
using System.Globalization;
using CoreEngine.Model;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Outbox;

/// <summary>The entry that emitted an effect, and the effect's number within that entry.</summary>
/// <remarks>The term is compared first: a new history uses indexes again, but never terms.</remarks>
internal readonly record struct EffectPosition(ulong Term, ulong Index, int Ordinal) : IComparable<EffectPosition>
{
    public static bool operator <(EffectPosition left, EffectPosition right) => left.CompareTo(right) < 0;

    public static bool operator >(EffectPosition left, EffectPosition right) => left.CompareTo(right) > 0;

    public static bool operator <=(EffectPosition left, EffectPosition right) => left.CompareTo(right) <= 0;

    public static bool operator >=(EffectPosition left, EffectPosition right) => left.CompareTo(right) >= 0;

    internal ulong History => HistoryOf(Term);

    internal EffectPosition Successor => this with { Ordinal = Ordinal + 1 };

    public int CompareTo(EffectPosition other) =>
        (Term, Index, Ordinal).CompareTo((other.Term, other.Index, other.Ordinal));

    public override string ToString() => FormattableString.Invariant($"{Term}-{Index}-{Ordinal}");

    internal static ulong HistoryOf(ulong term) => new LineCoordinate(0, 0, term, 0).History;

    internal static EffectPosition Max(EffectPosition left, EffectPosition right) => left > right ? left : right;

    internal static bool TryParse(string text, out EffectPosition position)
    {
        position = default;
        if (text.Split('-') is not [string first, string second, string third]
            || !ulong.TryParse(first, NumberStyles.None, CultureInfo.InvariantCulture, out ulong term)
            || !ulong.TryParse(second, NumberStyles.None, CultureInfo.InvariantCulture, out ulong index)
            || !int.TryParse(third, NumberStyles.None, CultureInfo.InvariantCulture, out int ordinal))
        {
            return false;
        }

        position = new(term, index, ordinal);
        return true;
    }

    internal static EffectPosition Read(ref WireReader reader) =>
        new(reader.ReadVarint(), reader.ReadVarint(), (int)reader.ReadVarint(int.MaxValue));

    internal void Write(IBufferWriter<byte> writer)
    {
        writer.WriteVarint(Term);
        writer.WriteVarint(Index);
        writer.WriteCount(Ordinal);
    }
}

/// <summary>The group that emits effects. An effect's ID is its source and its position.</summary>
internal readonly record struct EffectSource(ClusterId Cluster, uint Group)
{
    public override string ToString() => FormattableString.Invariant($"{Cluster}-{Group}");

    internal string IdOf(EffectPosition position) => $"{this}-{position}";

    internal bool TryParseId(string id, out EffectPosition position)
    {
        position = default;
        string prefix = $"{this}-";
        return id.StartsWith(prefix, StringComparison.Ordinal)
            && EffectPosition.TryParse(id[prefix.Length..], out position);
    }
}
