using System;
using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Model;

namespace CoreEngine.Typed;

/// <summary>How a typed command is recognized if it is repeated: by a key, a session or not at all.</summary>
internal readonly record struct Deduplication(IdempotencyKey Key, Session? Session);

/// <summary>Serializes a typed command for the releases that the group's members run, and proposes it.</summary>
[SuppressMessage("Reliability", "CA2000", Justification = "a proposal returns itself to its pool when awaited")]
internal static class TypedSubmitter
{
    [ThreadStatic]
    private static ArrayBufferWriter<byte>? _buffer;

    internal static ValueTask<CommandResult<TReply>> Propose<TCommand, TReply>(
        Group group,
        CommandGate<TCommand> gate,
        TCommand command,
        ISerializer<TReply> replies,
        in Deduplication by,
        CancellationToken token)
    {
        _ = command ?? throw new ArgumentNullException(nameof(command));
        token.ThrowIfCancellationRequested();
        var call = TypedProposal<TReply>.Rent(replies, by.Key.RetentionSeconds != 0);
        return call.Wrap(gate.IsOpen
            ? Submit(group, gate, command, call, by, token)
            : Defer(group, gate, command, call, by, token));
    }

    private static ValueTask<Receipt> Submit<TCommand, TReply>(
        Group group,
        CommandGate<TCommand> gate,
        TCommand command,
        TypedProposal<TReply> call,
        in Deduplication by,
        CancellationToken token)
    {
        // The serializer may propose too, so the buffer is taken while it is in use.
        ArrayBufferWriter<byte> buffer = _buffer ?? new();
        _buffer = null;
        buffer.ResetWrittenCount();
        try
        {
            gate.Serialize(command, buffer);
            if (ChargeMemory(group, gate, buffer.WrittenCount) is { Code: RefusalCode.MemoryFull } full
                && gate.MayGrow?.Invoke(command) == true)
            {
                call.Error = $"{full.Statement}. Only commands that free memory pass: mark one with "
                    + "[Command(FreesMemory = true)], or override FreesMemory in a StateMachine.";
                return group.Runtime.Inbox.Refused(full);
            }

            return Submit(group, buffer.WrittenSpan, call.Memory, by, token);
        }
        catch (CommandRefusedException refused)
        {
            return Refuse(group, call, refused);
        }
        finally
        {
            _buffer = buffer.Capacity <= Limits.EntryBytesMax ? buffer : null;
        }
    }

    /// <summary>Heaps differ between replicas, so only the proposer decides. Full peers have reported to it.</summary>
    private static Refusal ChargeMemory(Group group, CommandGate gate, int bytes)
    {
        if (gate.HasAllocated)
        {
            (gate.HasAllocated, bytes) = (false, int.Max(bytes, HeapBudget.SampleBytes));
        }

        return group.Runtime.Applier.Store is null ? group.ChargeMemory(bytes) : default;
    }

    private static ValueTask<Receipt> Submit(
        Group group, ReadOnlySpan<byte> bytes, Memory<byte> reply, in Deduplication by, CancellationToken token) =>
        by.Session is not null ? by.Session.ProposeAsync(bytes, reply, token)
        : by.Key.RetentionSeconds != 0 ? group.ProposeAsync(bytes, by.Key, reply, token)
        : group.ProposeAsync(bytes, Durability.QuorumDurable, reply, token);

    /// <summary>Waits with the bytes, because the caller may change its command once this returns.</summary>
    private static ValueTask<Receipt> Defer<TCommand, TReply>(
        Group group,
        CommandGate<TCommand> gate,
        TCommand command,
        TypedProposal<TReply> call,
        Deduplication by,
        CancellationToken token)
    {
        var bytes = new ArrayBufferWriter<byte>();
        try
        {
            gate.Reader.Serialize(command, bytes);
        }
        catch (CommandRefusedException refused)
        {
            return Refuse(group, call, refused);
        }

        if (group.Runtime.Inbox.IsTooLarge(bytes.WrittenCount, out _)
            || CommandGate<TCommand>.TryRead(gate.Reader, bytes.WrittenSpan, out _) is not null)
        {
            return Submit(group, bytes.WrittenSpan, call.Memory, by, token);
        }

        var started = new TaskCompletionSource<Task<Receipt>>(TaskCreationOptions.RunContinuationsAsynchronously);
        gate.Defer(group.Runtime.Context, refusal =>
        {
            try
            {
                TCommand copy = gate.Reader.Deserialize(bytes.WrittenSpan);
                started.SetResult(refusal.Code == RefusalCode.None
                    ? Submit(group, gate, copy, call, by, CancellationToken.None).AsTask()
                    : group.Runtime.Inbox.Refused(refusal).AsTask());
            }
            catch (Exception error)
            {
                // The serializer's exception belongs to the caller, and this may be the shard's thread.
                started.SetException(error);
            }
        });
        return new(started.Task.Unwrap().WaitAsync(token));
    }

    private static ValueTask<Receipt> Refuse<TReply>(
        Group group, TypedProposal<TReply> call, CommandRefusedException refused)
    {
        call.Error = refused.Message;
        return group.Runtime.Inbox.Refused(refused.Refusal);
    }
}
