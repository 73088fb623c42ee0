using System;
using System.Buffers;
using System.Collections.Generic;
using CoreEngine.Typed;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Fuzz.Targets;

/// <summary>The command shape that another replica announces. Whatever it says, a command is refused or reads back.
/// </summary>
internal static partial class ShapeTarget
{
    private static readonly CodecFormat<Command> Format = new((Codec<Command>)Command.Serializer, JsonUse.Command);
    private static readonly Order Sample = new(7, [1, 2], new() { [DayOfWeek.Friday] = new Order(1, [], []) });

    internal static Target Target { get; } = new("command-shape", Fit, [Format.Shape]);

    private static bool Fit(ReadOnlySpan<byte> bytes)
    {
        byte[] shape = bytes.ToArray();
        ISerializer<Command> strict = Format.Strict(new(shape, [(2, shape)]));
        var written = new ArrayBufferWriter<byte>();
        try
        {
            strict.Serialize(Sample, written);
        }
        catch (CommandRefusedException)
        {
            return false;
        }

        Model.Invariant.Holds(strict.Deserialize(written.WrittenSpan) is Order { Id: 7, Lines: [1, 2], Note: null });
        return Shape.Parse(shape) is not null;
    }

    [Replicated]
    internal abstract partial record Command;

    internal sealed record Order(long Id, List<int> Lines, Dictionary<DayOfWeek, Command> Later, string? Note = null)
        : Command;
}
