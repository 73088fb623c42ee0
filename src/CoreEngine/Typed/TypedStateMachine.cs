using System;
using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Numerics;
using CoreEngine.Typed;

namespace CoreEngine;

/// <summary>Lets the engine give a state machine its log.</summary>
internal interface ILoggingMachine
{
    void LogTo(Action<string> warn);
}

/// <summary>What all typed state machines share. Derive from one of its subclasses.</summary>
public abstract class TypedStateMachine<TCommand, TReply> : ILoggingMachine
{
    private readonly ArrayBufferWriter<byte> _reply = new();
    private Action<string>? _warn;
    private long _serializerErrors;

    private protected TypedStateMachine(ISerializer<TCommand> commands, ISerializer<TReply> replies)
    {
        ArgumentNullException.ThrowIfNull(commands);
        ArgumentNullException.ThrowIfNull(replies);
        CommandSerializer = commands;
        ReplySerializer = replies;
    }

    internal ISerializer<TCommand> CommandSerializer { get; }

    internal ISerializer<TReply> ReplySerializer { get; }

    /// <summary>A hash of the indexes of rejected commands. It exposes a replica that rejects what the others apply,
    /// such as an old version that cannot decode a new command.</summary>
    private protected ulong RejectionDigest { get; set; }

    /// <summary>The rules for the commands that are being applied, or the snapshot that is being captured.</summary>
    internal ApplyRules Rules { get; set; }

    /// <summary>The highest version of the application's behaviour that this release implements. The default is 0.
    /// </summary>
    /// <remarks>Read once. The group's version rises at one index after all members have declared a higher one, and
    /// never falls. Use <see cref="CommandContext.ApplicationVersion"/> to change what a command does.</remarks>
    protected virtual int ApplicationVersion => 0;

    void ILoggingMachine.LogTo(Action<string> warn) => _warn = warn;

    /// <summary>Runs once on every replica, at the index where the group's version rises. The rules for Apply hold.
    /// </summary>
    /// <param name="previousVersion">The group's version until now. Versions in between may have been left out.</param>
    /// <param name="context">The position in the log, with the new version.</param>
    protected virtual void OnVersionRaised(int previousVersion, CommandContext context)
    {
    }

    private protected bool TryDecode(ReadOnlySpan<byte> bytes, ulong index, [MaybeNullWhen(false)] out TCommand command)
    {
        try
        {
            command = CommandSerializer.Deserialize(bytes) ?? throw new FormatException("The command is null.");
            return true;
        }
        catch (Exception error) when (!IsLocalFailure(error))
        {
            Warn("rejected an undecodable command", index, error);
            command = default;
            return false;
        }
    }

    /// <returns>The reply's bytes, valid until the next command.</returns>
    private protected ReadOnlySpan<byte> Encode(TReply reply, ulong index)
    {
        try
        {
            ReplyCodec.WriteStatus(_reply, CommandStatus.Applied);
            ReplySerializer.Serialize(reply, _reply);
            return _reply.WrittenSpan;
        }
        catch (Exception error) when (!IsLocalFailure(error))
        {
            Warn("cannot serialize the reply", index, error);
            const string Text = "The command was applied, but its reply cannot be serialized. See the replica's log.";
            return ReplyCodec.WriteError(_reply, CommandStatus.ReplyLost, Text);
        }
    }

    /// <inheritdoc cref="Encode"/>
    private protected ReadOnlySpan<byte> Reject(
        ulong index, string reason = "The command cannot be decoded. See the replica's log.")
    {
        RejectionDigest = unchecked((RejectionDigest + index) * 0x9E3779B97F4A7C15);
        return ReplyCodec.WriteError(_reply, CommandStatus.Rejected, reason);
    }

    /// <summary>Other replicas may not have this failure, so skipping the command would make them diverge.</summary>
    private static bool IsLocalFailure(Exception error) => error is OutOfMemoryException or TypeLoadException
        or TypeInitializationException or MissingMemberException or System.IO.FileNotFoundException
        or System.IO.FileLoadException;

    private void Warn(string what, ulong index, Exception error)
    {
        if (++_serializerErrors <= 16 || BitOperations.IsPow2(_serializerErrors))
        {
            _warn?.Invoke($"{what} at index {index} (serializer error {_serializerErrors}): {error.Message}");
        }
    }
}
