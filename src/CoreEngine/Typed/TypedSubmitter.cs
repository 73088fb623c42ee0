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
            int bytes = buffer.WrittenCount;
            long reservation = ReservationFor(group, bytes);
            if (reservation > 0 && gate.MayGrow?.Invoke(command) == true)
            {
                return SubmitReserved(group, gate, buffer.WrittenSpan, reservation, call, by, token);
            }

            return ChargeMemory(group, gate, bytes) is { Code: RefusalCode.MemoryFull } full
                && gate.MayGrow?.Invoke(command) == true
                ? RefuseFull(group, call, full, inFlightPercent: 0)
                : Submit(group, buffer.WrittenSpan, call.Memory, by, token);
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

    private static long ReservationFor(Group group, int bytes) =>
        group.Runtime is { Applier.Store: null, Context.EngineOptions.Budget: { } budget } runtime
            ? budget.ReservationFor(bytes, runtime.Configuration.Members.Length, runtime.Slots.InUse)
            : 0;

    /// <summary>No measurement sees a command before it is applied, so it counts against later ones until then.
    /// </summary>
    private static ValueTask<Receipt> SubmitReserved<TReply>(
        Group group,
        CommandGate gate,
        ReadOnlySpan<byte> bytes,
        long reservation,
        TypedProposal<TReply> call,
        in Deduplication by,
        CancellationToken token)
    {
        HeapBudget budget = group.Runtime.Context.EngineOptions.Budget!;
        int inFlightPercent = budget.Admit(reservation);
        Task<Receipt>? started = null;
        try
        {
            if (ChargeMemory(group, gate, bytes.Length, inFlightPercent) is { Code: RefusalCode.MemoryFull } full)
            {
                return RefuseFull(group, call, full, full.First == group.Replica ? inFlightPercent : 0);
            }

            // The reservation ends with the proposal, even if its caller cancels the wait or never awaits it.
            started = ReleaseAsync(Submit(group, bytes, call.Memory, by, CancellationToken.None), budget, reservation);
            return new(started.WaitAsync(token));
        }
        finally
        {
            if (started is null)
            {
                budget.Release(reservation, mayBeApplied: false);
            }
        }
    }

    private static async Task<Receipt> ReleaseAsync(ValueTask<Receipt> pending, HeapBudget budget, long reservation)
    {
        Receipt receipt = default;
        try
        {
            receipt = await pending.ConfigureAwait(false);
            return receipt;
        }
        finally
        {
            budget.Release(reservation, mayBeApplied: receipt.Outcome != Outcome.Refused);
        }
    }

    private static ValueTask<Receipt> RefuseFull<TReply>(
        Group group, TypedProposal<TReply> call, Refusal full, int inFlightPercent)
    {
        string inFlight = inFlightPercent == 0 ? ""
            : $" Commands in flight account for {inFlightPercent}%, so a retry may pass once they are applied.";
        call.Error = $"{full.Statement}.{inFlight} Only commands that free memory pass. A StateMachine or "
            + "OutboxStateMachine refuses even its deletions unless it overrides FreesMemory. In a replicated class, "
            + "mark such a command with [Command(FreesMemory = true)].";
        return group.Runtime.Inbox.Refused(full);
    }

    /// <summary>Heaps differ between replicas, so only the proposer decides. Full peers have reported to it.</summary>
    private static Refusal ChargeMemory(Group group, CommandGate gate, int bytes, int inFlightPercent = 0)
    {
        if (gate.HasAllocated)
        {
            (gate.HasAllocated, bytes) = (false, int.Max(bytes, HeapBudget.SampleBytes));
        }

        return group.Runtime.Applier.Store is null ? group.ChargeMemory(bytes, inFlightPercent) : default;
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
