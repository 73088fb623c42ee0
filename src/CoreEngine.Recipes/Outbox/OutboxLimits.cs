using System;
using System.Buffers;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Bounds the effects that wait for delivery, including parked ones. An effect's size is its key in UTF-8 plus
/// its payload.</summary>
public sealed record OutboxLimits
{
    internal const int BytesMax = 512 * 1024 * 1024;
    internal const int EffectsMax = 1_000_000;

    /// <summary>The most effects in the backlog, up to 1,000,000. The default is 100,000.</summary>
    public int MaxEffects { get; init; } = 100_000;

    /// <summary>The most bytes in the backlog, up to 512 MiB. The default is 64 MiB.</summary>
    public int MaxBytes { get; init; } = 64 * 1024 * 1024;

    /// <summary>The most effects that one command is expected to emit. A deterministic state machine refuses a
    /// command before running it unless this many still fit. The default is 1,000. Other classes need none.</summary>
    public int HeadroomEffects { get; init; } = 1000;

    /// <summary>The same in bytes. The default is 4 MiB.</summary>
    public int HeadroomBytes { get; init; } = 4 * 1024 * 1024;

    /// <summary>A key that holds this percentage of <see cref="MaxEffects"/> or <see cref="MaxBytes"/> takes no further
    /// command, which leaves space for the other keys. From 1 to 100. The default, 100, sets no limit.</summary>
    /// <remarks>A deterministic state machine with a mutable state must name each command's key in <c>KeyOf</c>.
    /// </remarks>
    public int MaxKeyPercent { get; init; } = 100;

    internal static OutboxLimits Default { get; } = new();

    /// <summary>Replaces <see cref="Default"/> while one key holds half of a full backlog.</summary>
    internal static OutboxLimits Overflow { get; } =
        new() { MaxEffects = 2 * Default.MaxEffects, MaxBytes = 2 * Default.MaxBytes, MaxKeyPercent = 25 };

    internal bool HasShare => MaxKeyPercent < 100;

    private bool IsValid => MaxEffects <= EffectsMax && MaxBytes <= BytesMax && MaxKeyPercent is >= 1 and <= 100
        && HeadroomEffects > 0 && HeadroomEffects <= MaxEffects / 2
        && HeadroomBytes > 0 && HeadroomBytes <= MaxBytes / 2;

    internal static OutboxLimits Checked(OutboxLimits? limits) => limits is { IsValid: false }
        ? throw new ArgumentException(
            $"{limits} is invalid. MaxEffects can be at most {EffectsMax} and MaxBytes at most {BytesMax}. Set each "
            + "headroom to what one command emits: at least 1, and at most half of its maximum. "
            + "MaxKeyPercent is from 1 to 100.",
            nameof(limits))
        : limits ?? new();

    /// <summary>Reads an application command's kind and limits.</summary>
    internal static OutboxLimits Read(ref WireReader reader)
    {
        var kind = (CommandKind)reader.ReadByte();
        reader.Require(kind is CommandKind.Application or CommandKind.ApplicationWithShare);
        return new()
        {
            MaxKeyPercent = kind == CommandKind.Application ? 100 : (int)reader.ReadVarint(99),
            MaxEffects = (int)reader.ReadVarint(EffectsMax),
            MaxBytes = (int)reader.ReadVarint(BytesMax),
            HeadroomEffects = (int)reader.ReadVarint(EffectsMax),
            HeadroomBytes = (int)reader.ReadVarint(BytesMax),
        };
    }

    internal bool IsFull(KeyQueue key) => IsFull(key.Count, key.Bytes);

    /// <summary>Whether a key with so many effects and bytes has its share.</summary>
    internal bool IsFull(long effects, long bytes) => HasShare
        && (100 * effects >= (long)MaxKeyPercent * MaxEffects || 100 * bytes >= (long)MaxKeyPercent * MaxBytes);

    /// <summary>Lowers a default headroom that small limits do not allow.</summary>
    internal OutboxLimits FitHeadroom() => this with
    {
        HeadroomEffects = Fit(HeadroomEffects, Default.HeadroomEffects, MaxEffects),
        HeadroomBytes = Fit(HeadroomBytes, Default.HeadroomBytes, MaxBytes),
    };

    internal void Write(IBufferWriter<byte> writer)
    {
        writer.Write(HasShare
            ? [(byte)CommandKind.ApplicationWithShare, (byte)MaxKeyPercent]
            : [(byte)CommandKind.Application]);
        writer.WriteCount(MaxEffects);
        writer.WriteCount(MaxBytes);
        writer.WriteCount(HeadroomEffects);
        writer.WriteCount(HeadroomBytes);
    }

    private static int Fit(int headroom, int usual, int max) => headroom == usual ? int.Min(usual, max / 2) : headroom;
}
