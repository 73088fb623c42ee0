using System;
using System.Buffers;
using CoreEngine.IO;
using CoreEngine.Model;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Something to do outside the group, as data.</summary>
/// <param name="Key">Effects with equal keys are delivered in order.</param>
/// <param name="Payload">The bytes that the sink receives.</param>
public readonly record struct Effect(string Key, ReadOnlyMemory<byte> Payload)
{
    /// <summary>What an effect counts beside its size, towards the most that one command can emit.</summary>
    internal const int OverheadBytes = 64;

    /// <summary>The payload, decoded as UTF-8.</summary>
    public string Text => System.Text.Encoding.UTF8.GetString(Payload.Span);

    /// <summary>What the effect counts against <see cref="OutboxLimits.MaxBytes"/>.</summary>
    internal long Bytes => (long)System.Text.Encoding.UTF8.GetByteCount(Key) + Payload.Length;

    /// <summary>Replaces lone surrogates, so that the text is the same after a snapshot.</summary>
    internal static string WellFormed(string text) => text.AsSpan().ContainsAnyInRange('\uD800', '\uDFFF')
        ? System.Text.Encoding.UTF8.GetString(System.Text.Encoding.UTF8.GetBytes(text))
        : text;

    internal Digest HashAt(EffectPosition position)
    {
        var bytes = new ArrayBufferWriter<byte>();
        position.Write(bytes);
        bytes.WriteBytes(System.Text.Encoding.UTF8.GetBytes(Key));
        Digest.Of(Payload.Span).Write(bytes.GetSpan(Digest.Bytes));
        bytes.Advance(Digest.Bytes);
        return Digest.Of(bytes.WrittenSpan);
    }
}

/// <summary>Why an effect is parked.</summary>
/// <param name="IsRejected">The sink rejected it, so only an operator retries it.</param>
internal sealed record Parking(string Reason, bool IsRejected)
{
    internal const int ReasonCharsMax = 256;

    internal static Parking? Read(ref WireReader reader) =>
        reader.ReadBool() ? new(reader.ReadString(3 * ReasonCharsMax), reader.ReadBool()) : null;

    internal static void Write(Parking? parking, IBufferWriter<byte> writer)
    {
        writer.WriteBool(parking is not null);
        if (parking is not null)
        {
            writer.WriteString(parking.Reason);
            writer.WriteBool(parking.IsRejected);
        }
    }
}

/// <summary>An effect in the replicated state.</summary>
internal sealed record StoredEffect(EffectPosition Position, Effect Effect)
{
    internal static long NowMs => Ambient.UtcNow.ToUnixTimeMilliseconds();

    internal Digest Hash { get; } = Effect.HashAt(Position);

    internal string Key => Effect.Key;

    internal Parking? Parking { get; init; }

    /// <summary>For a delivered effect, how many effects the sink had applied when it acknowledged this one.</summary>
    internal long SinkCount { get; init; }

    /// <summary>Not replicated, and only reported: its command's time, or when it was read from a snapshot.</summary>
    internal long EmittedMs { get; init; }

    internal TimeSpan Age => TimeSpan.FromMilliseconds(long.Max(0, NowMs - EmittedMs));

    /// <summary>Its term in the sum that forms the state's digest.</summary>
    internal ulong Summand => unchecked(Hash.First + (Hash.Second * (ulong)SinkCount)
        + (Parking is null ? 0 : Parking.IsRejected ? Hash.Third : Hash.Fourth));

    internal static StoredEffect Read(ref WireReader reader) =>
        new(EffectPosition.Read(ref reader), new Effect(reader.ReadString(), reader.ReadBytes().ToArray()))
        {
            Parking = Parking.Read(ref reader),
            SinkCount = (long)reader.ReadVarint(long.MaxValue),
            EmittedMs = NowMs,
        };

    internal void Write(IBufferWriter<byte> writer)
    {
        Position.Write(writer);
        writer.WriteString(Key);
        writer.WriteBytes(Effect.Payload.Span);
        Parking.Write(Parking, writer);
        writer.WriteVarint((ulong)SinkCount);
    }
}
