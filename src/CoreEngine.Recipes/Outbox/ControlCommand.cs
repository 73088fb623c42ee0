using System;
using System.Buffers;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Outbox;

/// <summary>The byte after <see cref="ControlCommand.Prefix"/>.</summary>
internal enum CommandKind : byte
{
    Application = 0,
    Report = 1,
    Rewind = 2,
    Attest = 3,
    Retry = 4,
    Discard = 5,

    /// <summary>An application's command whose limits include a key's share.</summary>
    ApplicationWithShare = 6,

    /// <summary>0.6.0 does not know it.</summary>
    AcceptLoss = 7,
}

/// <summary>A dispatcher's term, and the number of rewinds that it knows. Its commands count only while both are
/// current, so a delayed acknowledgement cannot remove an effect that must be sent again.</summary>
internal readonly record struct DispatcherEpoch(ulong Term, ulong Rewinds)
{
    internal static DispatcherEpoch Read(ref WireReader reader) => new(reader.ReadVarint(), reader.ReadVarint());

    internal void Write(IBufferWriter<byte> writer)
    {
        writer.WriteVarint(Term);
        writer.WriteVarint(Rewinds);
    }
}

/// <summary>Parks an effect, or acknowledges it together with the earlier effects of its key.</summary>
internal readonly record struct DeliveryReport(EffectPosition Position, long SinkCount, Parking? Parking = null)
{
    /// <summary>Not replicated: <see cref="DeliveryResult.Database"/>.</summary>
    internal string? Database { get; init; }
}

/// <summary>The outbox's own commands, which share the log with the application's.</summary>
internal abstract record ControlCommand
{
    /// <summary>The format's version, and a tag that an application's commands are unlikely to start with.</summary>
    internal static ReadOnlySpan<byte> Prefix => "\u0001outbox"u8;

    private protected abstract CommandKind Kind { get; }

    /// <summary>Whether bytes start as a control command does.</summary>
    internal static bool IsControl(ReadOnlySpan<byte> bytes) => bytes.StartsWith(Prefix)
        && bytes[Prefix.Length..] is [var kind, ..]
        && (CommandKind)kind is (>= CommandKind.Report and <= CommandKind.Discard) or CommandKind.AcceptLoss;

    /// <summary>Returns null for anything but a valid control command.</summary>
    internal static ControlCommand? Parse(ReadOnlySpan<byte> bytes)
    {
        if (!bytes.StartsWith(Prefix))
        {
            return null;
        }

        var reader = new WireReader(bytes[Prefix.Length..]);
        ControlCommand? command = (CommandKind)reader.ReadByte() switch
        {
            CommandKind.Report => Report.Read(ref reader),
            CommandKind.Rewind => new Rewind(
                DispatcherEpoch.Read(ref reader), (long)reader.ReadVarint(long.MaxValue),
                EffectPosition.Read(ref reader)),
            CommandKind.Attest => Attest.Read(ref reader),
            CommandKind.Retry => new Unpark(EffectPosition.Read(ref reader), Discards: false),
            CommandKind.Discard => new Unpark(EffectPosition.Read(ref reader), Discards: true),
            CommandKind.AcceptLoss => new AcceptLoss(EffectPosition.Read(ref reader)),
            _ => null,
        };
        return reader.IsComplete ? command : null;
    }

    internal byte[] ToBytes()
    {
        var writer = new ArrayBufferWriter<byte>();
        writer.Write(Prefix);
        writer.WriteByte((byte)Kind);
        WriteFields(writer);
        return writer.WrittenSpan.ToArray();
    }

    private protected abstract void WriteFields(IBufferWriter<byte> writer);

    /// <summary>A batch of acknowledgements, with the limits for keeping delivered effects.</summary>
    internal sealed record Report(
        DispatcherEpoch Epoch, int RetainedEffects, int RetainedBytes, IReadOnlyList<DeliveryReport> Reports)
        : ControlCommand
    {
        /// <summary>That many fit in one entry even if each has the longest reason.</summary>
        internal const int ReportsMax = 512;

        /// <summary>Replaces <see cref="DeliveryHistory.Pins"/> unless it is empty.</summary>
        internal EffectPosition[] Pins { get; init; } = [];

        private protected override CommandKind Kind => CommandKind.Report;

        internal static Report Read(ref WireReader reader)
        {
            var epoch = DispatcherEpoch.Read(ref reader);
            int effects = (int)reader.ReadVarint(OutboxLimits.EffectsMax);
            int bytes = (int)reader.ReadVarint(OutboxLimits.BytesMax);
            DeliveryReport[] reports = reader.ReadList(ReportsMax, static (ref WireReader item) => new DeliveryReport(
                EffectPosition.Read(ref item), (long)item.ReadVarint(long.MaxValue), Parking.Read(ref item)));
            return new(epoch, effects, bytes, reports) { Pins = DatabasePins.Read(ref reader) };
        }

        private protected override void WriteFields(IBufferWriter<byte> writer)
        {
            Epoch.Write(writer);
            writer.WriteCount(RetainedEffects);
            writer.WriteCount(RetainedBytes);
            writer.WriteCount(Reports.Count);
            foreach (DeliveryReport report in Reports)
            {
                report.Position.Write(writer);
                writer.WriteVarint((ulong)report.SinkCount);
                Parking.Write(report.Parking, writer);
            }

            DatabasePins.Write(Pins, writer);
        }
    }

    /// <summary>The sink has only its first <paramref name="SinkCount"/> effects, so the later ones are pending again.
    /// It lacks none before <paramref name="Oldest"/>.</summary>
    internal sealed record Rewind(DispatcherEpoch Epoch, long SinkCount, EffectPosition Oldest) : ControlCommand
    {
        private protected override CommandKind Kind => CommandKind.Rewind;

        private protected override void WriteFields(IBufferWriter<byte> writer)
        {
            Epoch.Write(writer);
            writer.WriteVarint((ulong)SinkCount);
            Oldest.Write(writer);
        }
    }

    /// <summary>Lists the hashes of effects that are about to be delivered, so that a commit proof covers them.
    /// </summary>
    /// <remarks>A proof of the emitting command would cover neither the payload nor the fencing token, and would be
    /// unavailable once the log is trimmed.</remarks>
    internal sealed record Attest(DispatcherEpoch Epoch, IReadOnlyList<Digest> Hashes) : ControlCommand
    {
        private protected override CommandKind Kind => CommandKind.Attest;

        internal static Attest Read(ref WireReader reader) =>
            new(DispatcherEpoch.Read(ref reader), reader.ReadList(EffectBatch.EffectsMax, ReadHash));

        private static Digest ReadHash(ref WireReader reader) =>
            new(reader.ReadUInt64(), reader.ReadUInt64(), reader.ReadUInt64(), reader.ReadUInt64());

        private protected override void WriteFields(IBufferWriter<byte> writer)
        {
            Epoch.Write(writer);
            writer.WriteCount(Hashes.Count);
            foreach (Digest hash in Hashes)
            {
                writer.WriteUInt64(hash.First);
                writer.WriteUInt64(hash.Second);
                writer.WriteUInt64(hash.Third);
                writer.WriteUInt64(hash.Fourth);
            }
        }
    }

    /// <summary>An operator has dealt with the lost effects that end at this position.</summary>
    internal sealed record AcceptLoss(EffectPosition Last) : ControlCommand
    {
        private protected override CommandKind Kind => CommandKind.AcceptLoss;

        private protected override void WriteFields(IBufferWriter<byte> writer) => Last.Write(writer);
    }

    /// <summary>An operator retries or discards a parked effect.</summary>
    internal sealed record Unpark(EffectPosition Position, bool Discards) : ControlCommand
    {
        private protected override CommandKind Kind => Discards ? CommandKind.Discard : CommandKind.Retry;

        private protected override void WriteFields(IBufferWriter<byte> writer) => Position.Write(writer);
    }
}
