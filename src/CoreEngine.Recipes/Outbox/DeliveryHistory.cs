using System.Buffers;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Outbox;

/// <summary>At most <paramref name="Count"/> effects between two positions, which a restored sink lacks and the outbox
/// no longer has.</summary>
internal readonly record struct LostRange(long Count, EffectPosition First, EffectPosition Last)
{
    internal LostEffects? Describe(EffectSource source) =>
        Count == 0 ? null : new(Count, source.IdOf(First), source.IdOf(Last));
}

/// <summary>The latest delivered effects, kept to send them again if the sink is restored from a backup.</summary>
/// <remarks>A sink that counts the effects it has applied reports the count with each acknowledgement. A lower count
/// later reveals a restore, and which acknowledgements it undid.</remarks>
internal sealed class DeliveryHistory
{
    private Queue<StoredEffect> _retained = new();
    private long _bytes;
    private ulong _digest;

    /// <summary>The highest sink count and the highest position among the evicted effects.</summary>
    private (long SinkCount, EffectPosition Position) _evicted;

    internal int Count => _retained.Count;

    internal IEnumerable<StoredEffect> Retained => _retained;

    /// <summary>With several databases, the latest effect of each, which is never evicted.</summary>
    internal HashSet<EffectPosition> Pins { get; private set; } = [];

    /// <summary>The highest count that the sink has reported since the last rewind.</summary>
    internal long SinkCount { get; private set; }

    internal ulong Rewinds { get; private set; }

    internal EffectPosition Newest =>
        _retained.Select(static effect => effect.Position).Append(_evicted.Position).Max();

    /// <summary>From the latest rewind that could not cover everything, until an operator accepts it.</summary>
    internal LostRange Lost { get; set; }

    internal ulong Digest => unchecked(
        (((((_digest * 31) + (ulong)SinkCount) * 31) + (ulong)_evicted.SinkCount) * 31) + Rewinds + (ulong)Lost.Count
        + ((ulong)Pins.Count << 32));

    internal DeliveryHistory Copy()
    {
        var copy = (DeliveryHistory)MemberwiseClone();
        copy._retained = new(_retained);
        return copy;
    }

    internal void Add(StoredEffect effect)
    {
        SinkCount = long.Max(SinkCount, effect.SinkCount);
        _retained.Enqueue(effect);
        _bytes += effect.Effect.Bytes;
        _digest = unchecked(_digest + effect.Summand);
    }

    internal void Trim(int effects, int bytes, EffectPosition[] pins)
    {
        Pins = pins is [] ? Pins : [.. pins];
        for (int left = Count; left > 0 && (Count > effects || _bytes > bytes); left--)
        {
            StoredEffect effect = Dequeue();
            if (Pins.Contains(effect.Position))
            {
                Add(effect);
                continue;
            }

            _evicted = (
                long.Max(_evicted.SinkCount, effect.SinkCount), EffectPosition.Max(_evicted.Position, effect.Position));
        }
    }

    /// <summary>Removes the effects that the sink lacks, and returns them, newest first.</summary>
    internal IEnumerable<StoredEffect> Rewind(long sinkCount, EffectPosition oldest)
    {
        List<StoredEffect> missing = [];
        for (int left = Count; left > 0; left--)
        {
            StoredEffect effect = Dequeue();
            if (effect.SinkCount > sinkCount)
            {
                missing.Add(effect with { SinkCount = 0 });
            }
            else
            {
                Add(effect);
            }
        }

        if (_evicted.SinkCount > sinkCount)
        {
            Lost = new(_evicted.SinkCount - sinkCount, oldest, _evicted.Position);

            // The count may be another database's, which can still lose those effects.
            _evicted.SinkCount = Pins.Count > 1 ? _evicted.SinkCount : sinkCount;
        }

        SinkCount = long.Min(SinkCount, sinkCount);
        Rewinds++;
        return missing.OrderByDescending(static effect => effect.Position);
    }

    internal void Read(ref WireReader reader)
    {
        SinkCount = (long)reader.ReadVarint(long.MaxValue);
        Rewinds = reader.ReadVarint();
        _evicted = ((long)reader.ReadVarint(long.MaxValue), EffectPosition.Read(ref reader));
        Lost = new(
            (long)reader.ReadVarint(long.MaxValue), EffectPosition.Read(ref reader), EffectPosition.Read(ref reader));
        for (int left = reader.ReadCount(); left > 0 && !reader.HasFailed; left--)
        {
            Add(StoredEffect.Read(ref reader));
        }

        Pins = [.. DatabasePins.Read(ref reader)];
    }

    internal void Write(IBufferWriter<byte> writer)
    {
        writer.WriteVarint((ulong)SinkCount);
        writer.WriteVarint(Rewinds);
        writer.WriteVarint((ulong)_evicted.SinkCount);
        _evicted.Position.Write(writer);
        writer.WriteVarint((ulong)Lost.Count);
        Lost.First.Write(writer);
        Lost.Last.Write(writer);
        writer.WriteCount(Count);
        foreach (StoredEffect effect in _retained)
        {
            effect.Write(writer);
        }

        DatabasePins.Write(Pins, writer);
    }

    private StoredEffect Dequeue()
    {
        StoredEffect effect = _retained.Dequeue();
        _bytes -= effect.Effect.Bytes;
        _digest = unchecked(_digest - effect.Summand);
        return effect;
    }
}
