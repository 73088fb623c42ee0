using System;
using System.Threading;
using CoreEngine.Model;
using CoreEngine.Protocol.Releases;
using CoreEngine.Typed.Codecs;

namespace CoreEngine.Typed;

/// <summary>The outcomes of a state machine's latest commands, which other runs of these commands must repeat.
/// </summary>
/// <remarks>The state machine's thread adds them, and the shard's thread reads them between two batches.</remarks>
internal sealed class RecentOutcomes(IReleasedMachine machine)
{
    private const int Window = CommandOutcome.Window;

    /// <summary>A reply may show nothing of what its command did. So a state up to this size is hashed too.</summary>
    private const long SmallStateBytes = 128 * 1024;

    // The budget for those hashes covers a burst of 64 for a tiny state, and then eight in each second.
    private const long HashOverheadBytes = 8 * 1024;
    private const long BudgetBytesMax = 512 * 1024;
    private const long BudgetBytesPerMs = 64;

    /// <summary>Only a replicated class in memory gives equal hashes for equal states, at any entry.</summary>
    private readonly bool _hashesState = machine is { Methods: not null } and not IPersistentStateMachine;

    /// <summary>Assumes that the state has grown by its commands since it was measured.</summary>
    private long _smallUntilCommandBytes = SmallStateBytes;

    /// <summary>By the commands' timestamps, in milliseconds: when the budget is whole again.</summary>
    private long _refilledAt;

    /// <summary>By index, modulo the window.</summary>
    internal CommandOutcome[] Ring => field ??= new CommandOutcome[Window];

    /// <summary>The <see cref="Ring"/> of the previous start, while the log is replayed.</summary>
    internal CommandOutcome[]? Recorded { get; set; }

    /// <summary>The first command that did not repeat its recorded outcome, and that outcome.</summary>
    internal (ulong Index, CommandOutcome Outcome)? Difference { get; private set; }

    /// <summary>The last command that has a recorded outcome; 0 if none had.</summary>
    internal ulong LastRecorded { get; private set; }

    /// <summary>The index of the last command; 0 if none has run on this state.</summary>
    internal ulong Last { get; private set; }

    internal CommandOutcome this[ulong index] =>
        index <= Last && Last - index < Window ? Ring[index % Window] : default;

    /// <summary>A snapshot has replaced the state.</summary>
    internal void Reset(long stateBytes)
    {
        (Last, Difference) = (0, null);
        Measured(stateBytes, machine.CommandBytes);
    }

    /// <summary>Any thread: the state had a size when the state machine had read so many bytes of commands.</summary>
    internal void Measured(long stateBytes, long commandBytes) =>
        Volatile.Write(ref _smallUntilCommandBytes, commandBytes + SmallStateBytes - stateBytes);

    /// <summary>Call it right after the command. A database may run the commands of a batch again.</summary>
    /// <param name="reply">Begins with its status. Empty if it was not serialized.</param>
    /// <param name="form">Null if the application's serializer may write equal replies differently.</param>
    internal void Add(in CommandContext context, ReadOnlySpan<byte> reply, ReplyForm? form)
    {
        (ulong index, CommandOutcome[] ring) = (context.Index, Ring);
        for (ulong gap = ulong.Max(Last + 1, index - ulong.Min(index, Window - 1)); gap < index; gap++)
        {
            ring[gap % Window] = default;
        }

        CommandOutcome before = Recorded?[index % Window] ?? default;
        bool isRecorded = Recorded is not null && before.IsOf(index, context.Stamp);
        Fingerprint result = reply switch
        {
            [(byte)CommandStatus.Rejected, ..] => Fingerprint.Rejection,
            [(byte)CommandStatus.Applied, .. var json] when form is not null && reply.Length <= Limits.ReplyBytesMax =>
                form.Hash(json),
            _ => default,
        };
        bool hashes = _hashesState && (isRecorded ? before.State != default : CanAffordHash(context));
        var outcome = CommandOutcome.Of(index, context.Stamp, result, hashes ? HashState(context) : default);
        (ring[index % Window], Last) = (outcome, index);
        if (isRecorded)
        {
            LastRecorded = index;
            Difference ??= outcome.DiffersFrom(before) ? (index, before) : null;
        }
    }

    private static long MillisecondsOf(in CommandContext context) => context.Time.ToUnixTimeMilliseconds();

    private bool CanAffordHash(in CommandContext context) => machine.CommandBytes < _smallUntilCommandBytes
        && _refilledAt - MillisecondsOf(context) < BudgetBytesMax / BudgetBytesPerMs;

    private Fingerprint HashState(in CommandContext context)
    {
        StateSummary state = machine.CaptureComparable()!.Hash(CancellationToken.None);
        Measured(state.IsConclusive ? state.Bytes : SmallStateBytes, machine.CommandBytes);
        _refilledAt =
            long.Max(_refilledAt, MillisecondsOf(context)) + ((state.Bytes + HashOverheadBytes) / BudgetBytesPerMs);
        return state.IsConclusive ? Fingerprint.Of(unchecked((ulong)state.Format << 1), state.Hash) : default;
    }
}
