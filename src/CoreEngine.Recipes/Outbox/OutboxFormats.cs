using System;
using System.Buffers;
using System.IO;
using System.Runtime.CompilerServices;
using CoreEngine.Recipes.Encoding;

namespace CoreEngine.Recipes.Outbox;

/// <summary>An application's state together with its backlog. Applications do not use this type.</summary>
public sealed class OutboxState<TState>
{
    internal OutboxState(TState application, EffectBacklog backlog) => (Application, Backlog) = (application, backlog);

    internal TState Application { get; set; }

    internal EffectBacklog Backlog { get; }
}

/// <summary>A command for a state machine with an outbox. The application's commands convert to it implicitly.
/// </summary>
public sealed class OutboxCommand<TCommand>
{
    /// <summary>Wraps a command. C# needs this only if the command's type is an interface.</summary>
    public OutboxCommand(TCommand command) => Value = command ?? throw new ArgumentNullException(nameof(command));

    internal OutboxCommand(TCommand command, OutboxLimits? limits, ControlCommand? control) =>
        (Value, Limits, Control) = (command, limits, control);

    internal TCommand Value { get; }

    internal OutboxLimits? Limits { get; }

    internal ControlCommand? Control { get; }

    /// <summary>Wraps a command.</summary>
    public static implicit operator OutboxCommand<TCommand>(TCommand command) => new(command);
}

internal static class CommandHeader
{
    /// <summary>Splits an application's command into its proposer's limits and its serializer's bytes.</summary>
    internal static bool TryRead(ReadOnlySpan<byte> bytes, out OutboxLimits limits, out ReadOnlySpan<byte> rest)
    {
        var reader = new WireReader(bytes[int.Min(bytes.Length, ControlCommand.Prefix.Length)..]);
        reader.Require(bytes.StartsWith(ControlCommand.Prefix));
        limits = OutboxLimits.Read(ref reader);
        rest = reader.HasFailed ? default : reader.Rest;
        return !reader.HasFailed;
    }
}

/// <summary>Puts the limits in the log with each command, so that a replay refuses the same commands.</summary>
internal sealed class CommandFormat<T>(ISerializer<T> inner, OutboxLimits limits) : ISerializer<OutboxCommand<T>>
{
    public void Serialize(OutboxCommand<T> value, IBufferWriter<byte> writer)
    {
        if (value.Control is { } control)
        {
            writer.Write(control.ToBytes());
            return;
        }

        writer.Write(ControlCommand.Prefix);
        (value.Limits ?? limits).Write(writer);
        inner.Serialize(value.Value, writer);
    }

    public OutboxCommand<T> Deserialize(ReadOnlySpan<byte> bytes)
    {
        if (ControlCommand.Parse(bytes) is { } control)
        {
            return new(default!, null, control);
        }

        return CommandHeader.TryRead(bytes, out OutboxLimits proposed, out ReadOnlySpan<byte> rest)
            && inner.Deserialize(rest) is { } command
            ? new(command, proposed, null)
            : throw new FormatException("The command is null, or was not proposed through the typed outbox group.");
    }
}

internal sealed class StateFormat<T>(ISerializer<T> inner, OutboxLimits? limits = null) : ISerializer<OutboxState<T>>
{
    public void Serialize(OutboxState<T> value, IBufferWriter<byte> writer)
    {
        writer.Write(ControlCommand.Prefix);
        writer.WriteBytes(value.Backlog.ToBytes());
        inner.Serialize(value.Application, writer);
    }

    public OutboxState<T> Deserialize(ReadOnlySpan<byte> bytes)
    {
        if (!bytes.StartsWith(ControlCommand.Prefix))
        {
            throw new InvalidDataException(
                "The snapshot has no outbox. Open the group with the state machine that wrote it.");
        }

        var reader = new WireReader(bytes[ControlCommand.Prefix.Length..]);
        var backlog = EffectBacklog.Parse(reader.ReadBytes());
        backlog.ConfiguredLimits = limits;
        return new(inner.Deserialize(reader.Rest), backlog);
    }
}

/// <param name="isSkipped">The current command is the outbox's own and has no reply.</param>
internal sealed class ReplyFormat<T>(ISerializer<T> inner, StrongBox<bool> isSkipped) : ISerializer<T>
{
    public void Serialize(T value, IBufferWriter<byte> writer)
    {
        if (!isSkipped.Value)
        {
            inner.Serialize(value, writer);
        }
    }

    public T Deserialize(ReadOnlySpan<byte> bytes) => inner.Deserialize(bytes);
}
