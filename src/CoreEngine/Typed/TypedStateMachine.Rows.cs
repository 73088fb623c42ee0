using System;
using System.Buffers;
using System.IO;
using CoreEngine.Apply;
using CoreEngine.Protocol.Wire;
using CoreEngine.Typed;
using CoreEngine.Typed.Rows;

namespace CoreEngine;

// What a transactional class adds: running a command on a copy, and applying the leader's results.
public abstract partial class TypedStateMachine<TCommand, TReply> : IRowHost
{
    /// <summary>Set in a copy.</summary>
    private TypedStateMachine<TCommand, TReply>? _original;
    private TCommand? _lastCall;

    IRowState? ITypedMachine.Rows => RowState;

    bool IRowHost.MayHaveGrown => _lastCall is not null && MayGrow(_lastCall);

    /// <summary>Null unless the commands run only at the leader.</summary>
    internal RowMachine? RowState { get; private protected set; }

    IRowHost IRowHost.Copy(int applicationVersion)
    {
        var copy = (TypedStateMachine<TCommand, TReply>)MemberwiseClone();
        copy.Rules = Rules with { Version = applicationVersion };
        copy._original = this;
        return copy;
    }

    void IRowHost.Run(ReadOnlySpan<byte> command, in CommandContext context, ArrayBufferWriter<byte> reply)
    {
        if (CommandGate<TCommand>.TryRead(_original!.Gate.LogReader, command, out TCommand call) is { } error)
        {
            Warn("rejected an undecodable command", error);
            throw new CommandRejectedException(Undecodable);
        }

        TReply result = Execute(_lastCall = call, context);
        ReplyCodec.WriteStatus(reply, CommandStatus.Applied);
        ReplySerializer.Serialize(result, reply);
    }

    bool IRowHost.Expects(Exception error) =>
        error is CommandRejectedException || (_lastCall is not null && Expects(_lastCall, error));

    void IRowHost.Raise(int previousVersion, in CommandContext context) => OnVersionRaised(previousVersion, context);

    bool IRowHost.TrySealAlone()
    {
        RecordInitialState();
        return !WasOpenedInGroup;
    }

    void IRowHost.Warn(string text) => LogWarning(text);

    /// <summary>Runs a command on this copy of a transactional class.</summary>
    private protected virtual TReply Execute(TCommand command, in CommandContext context) =>
        throw new NotSupportedException();

    private protected virtual bool Expects(TCommand command, Exception error) => false;

    /// <returns>False for a command that every replica runs.</returns>
    private bool TryApplyResult(RowMachine rows, in CommittedEntry entry, ref ReplyWriter replies)
    {
        ResultHead head = ResultHead.Read(entry.Result, out ReadOnlySpan<byte> body);
        if (head.Kind == ResultKind.Outbox && rows.Effects is { } outbox)
        {
            replies.ReplyTyped(entry, [(byte)outbox.ApplyOwn(entry)]);
            return true;
        }

        if (head.Kind == ResultKind.None && rows.Position == 0)
        {
            if (rows.HasImported || rows.Effects?.Owns(entry.Command) != true)
            {
                Current = rows.HasTables ? ContextOf(entry.Index, entry.Term, entry.Stamp) : null;
                rows.RunFormerEntry(entry.Index);
            }

            return false;
        }

        _cursor.CommandBytes += body.Length;
        try
        {
            if (rows.Apply(head, body, entry) is { IsEmpty: false } reply)
            {
                replies.ReplyTyped(entry, reply);
            }
        }
        catch (InvalidDataException error)
        {
            throw Unreadable(entry.Index, error);
        }

        return true;
    }

    private void EndResults(ulong last)
    {
        try
        {
            RowState?.EndBatch();
        }
        catch (InvalidDataException error)
        {
            throw Unreadable(last, error);
        }
    }

    private UnreadableCommandException Unreadable(ulong index, InvalidDataException error)
    {
        (Current, RowState!.IsUnreadable) = (ContextOf(index, 0, 0), true);
        return new($"this release cannot read the state at index {index} whole: {error.Message}", error);
    }
}
