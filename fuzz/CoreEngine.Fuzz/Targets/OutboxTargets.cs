using System;
using System.Buffers;
using System.Collections.Generic;
using System.IO;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Recipes.Outbox;

namespace CoreEngine.Fuzz.Targets;

/// <summary>The outbox's commands, applied to a small backlog, and its snapshot.</summary>
internal static class OutboxTargets
{
    private static readonly CommandFormat<byte[]> Format = new(new RawBytes(), new());

    private static readonly ControlCommand.Report Delivery =
        new(new(1, 0), 5, 100, [new(new(1, 1, 0), 1), new(new(1, 1, 1), 0, new("no", IsRejected: true))]);

    private static readonly OutboxCommand<byte[]>[] Commands =
    [
        new([1], new(), null),
        new([1], new() { MaxEffects = 4, HeadroomEffects = 1, MaxKeyPercent = 25 }, null),
        new([], null, Delivery),
        new([], null, Delivery with { Reports = [new(new(1, 1, 2), 0)] }),
        new([], null, new ControlCommand.Rewind(new(1, 0), 0, default)),
        new([], null, new ControlCommand.Attest(new(1, 0), [default])),
        new([], null, new ControlCommand.Unpark(new(1, 1, 1), Discards: true)),
    ];

    internal static IEnumerable<Target> List =>
    [
        new("outbox-command", Apply, Array.ConvertAll(Commands, ToBytes)),
        new("outbox-snapshot", Restore, [Open().ToBytes()]),
    ];

    private static bool Apply(ReadOnlySpan<byte> bytes)
    {
        OutboxCommand<byte[]> command;
        try
        {
            command = Format.Deserialize(bytes);
        }
        catch (FormatException)
        {
            return false;
        }

        Invariant.Holds(Format.Deserialize(ToBytes(command)).Limits == command.Limits);
        EffectBacklog backlog = Open();
        _ = command.Control is { } control
            ? backlog.Apply(control, new(3, 1, 0))
            : backlog.Emit(new(3, 1, 0), command.Limits!, new Effect("a", command.Value)) == OutboxRefusal.None;
        Check(backlog);
        return true;
    }

    private static bool Restore(ReadOnlySpan<byte> bytes)
    {
        EffectBacklog backlog;
        try
        {
            backlog = EffectBacklog.Parse(bytes);
        }
        catch (InvalidDataException)
        {
            return false;
        }

        Check(backlog);
        return true;
    }

    private static void Check(EffectBacklog backlog)
    {
        Invariant.Holds(EffectBacklog.Parse(backlog.ToBytes()).Digest == backlog.Digest);
        Invariant.Holds(backlog.Read(static (all, _) => all.Queues.Sum(static key => key.Bytes) == all.Bytes));
    }

    private static EffectBacklog Open()
    {
        var backlog = new EffectBacklog();
        _ = backlog.Emit(new(1, 1, 0), new(), [.. "aaab".Select(static key => new Effect($"{key}", new byte[2]))]);
        Invariant.Holds(backlog.Apply(Delivery, new(2, 1, 0)));
        return backlog;
    }

    private static byte[] ToBytes(OutboxCommand<byte[]> command)
    {
        var bytes = new ArrayBufferWriter<byte>();
        Format.Serialize(command, bytes);
        return bytes.WrittenSpan.ToArray();
    }

    private sealed class RawBytes : ISerializer<byte[]>
    {
        public void Serialize(byte[] value, IBufferWriter<byte> writer) => writer.Write(value);

        public byte[] Deserialize(ReadOnlySpan<byte> bytes) => bytes.ToArray();
    }
}
