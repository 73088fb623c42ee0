using System;
using System.Diagnostics.CodeAnalysis;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.Protocol;
using CoreEngine.Protocol.Membership;

namespace CoreEngine.Context;

/// <summary>Publishes a group's leader, members and end to tasks that wait for them.</summary>
/// <remarks>Only the latest state is kept, and waiters resume on the thread pool, so a slow application neither
/// delays the shard nor makes anything grow.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "the source has no timer, and its token outlives the group")]
internal sealed class GroupEvents(GroupContext group)
{
    private readonly TaskCompletionSource<EngineFault?> _stopped =
        new(TaskCreationOptions.RunContinuationsAsynchronously);

    private State _state = new(default, null);
    private CancellationTokenSource? _lost;

    internal Task<EngineFault?> Stopped => _stopped.Task;

    /// <summary>Any thread. Returns the first state that meets a condition, or null once the group closes or faults.
    /// </summary>
    internal async Task<State?> WaitAsync(Func<State, bool> isMet, CancellationToken cancellationToken)
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            State state = Volatile.Read(ref _state);
            if (group.IsStopped(out _))
            {
                return null;
            }

            if (state.Values.Members is not null && isMet(state))
            {
                return state;
            }

            await state.Replaced.Task.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    /// <summary>Any thread. Returns this replica's leadership once no earlier leader can still have one.</summary>
    /// <param name="waitFor">Waits for a state, and throws if the group ends.</param>
    /// <param name="cancellationToken">Stops the wait.</param>
    internal static async Task<Leadership> WaitForLeadershipAsync(
        Func<Func<State, bool>, CancellationToken, Task<State>> waitFor, CancellationToken cancellationToken)
    {
        while (true)
        {
            State leading =
                await waitFor(static it => it.Leadership is { Lost.IsCancellationRequested: false }, cancellationToken)
                    .ConfigureAwait(false);
            long leftNs = leading.Values.ExclusiveAtNs - MonotonicClock.Now();
            if (leftNs <= 0)
            {
                return leading.Leadership!;
            }

            TimeSpan left = TimeSpan.FromMilliseconds((leftNs / 1_000_000) + 1);
            await leading.Replaced.Task.WaitAsync(left, Ambient.Time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>The shard's thread, or any thread once that has ended. Allocates only after a change.</summary>
    internal void Update()
    {
        CoreStatus status = group.View.Status;
        bool isEnding = group.IsStopped(out _);
        long? overlapNs = !isEnding && IsReadyLeader(status) ? group.Core.OverlapNs : null;
        ulong ledTerm = overlapNs is null ? 0 : status.Term;
        var values = new Values(status.Leader, ledTerm, group.Configuration, status.IsRemoved, group.HasLeft, isEnding);
        State old = _state;
        values = values with { ExclusiveAtNs = ExclusiveAtNs(old.Values, ledTerm, overlapNs ?? 0) };
        if (values != old.Values)
        {
            Leadership? leadership = ledTerm == old.Values.LedTerm ? old.Leadership : ReplaceLeadership(ledTerm);
            Volatile.Write(ref _state, new State(values, leadership));
            _ = old.Replaced.TrySetResult();
        }

        if (group.Fault is { } fault)
        {
            _ = _stopped.TrySetResult(fault.IsOrderly ? null : fault);
        }
    }

    /// <summary>A leader that has applied an entry of its own term has applied all that earlier leaders committed.
    /// The core may have stepped down since it published the status.</summary>
    private bool IsReadyLeader(in CoreStatus status) =>
        status.Role == Role.Leader && group.Options.Protocol.TrustsPeers
        && (_state.Values.LedTerm == status.Term
            || (group.Core.Authority.Term == status.Term && group.Frontiers.Applied >= group.Suffix.BaseIndex
                && group.Suffix.TermAt(group.Frontiers.Applied) == status.Term));

    private static long ExclusiveAtNs(in Values old, ulong term, long overlapNs) =>
        term == 0 || overlapNs == 0 ? 0
        : term == old.LedTerm ? old.ExclusiveAtNs
        : MonotonicClock.Now() + overlapNs;

    private Leadership? ReplaceLeadership(ulong term)
    {
        if (_lost is not null)
        {
            _ = CancelAsync(_lost);
        }

        _lost = term == 0 ? null : new CancellationTokenSource();
        return _lost is null ? null : new Leadership(group.Core.Authority, _lost.Token);
    }

    private async Task CancelAsync(CancellationTokenSource source)
    {
        try
        {
            await source.CancelAsync().ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        }
        catch (Exception error)
        {
            // Application code: the exception is logged.
            group.Report(LogEvent.CallbackFailed, $"a callback on Leadership.Lost threw: {error.Message}");
        }
    }

    /// <param name="LedTerm">The term of <see cref="State.Leadership"/>, or 0.</param>
    /// <param name="Members">Null before the first update.</param>
    internal readonly record struct Values(
        uint Leader, ulong LedTerm, Configuration? Members, bool IsRemoved, bool HasLeft, bool IsEnding)
    {
        /// <summary>The monotonic time by which all earlier leaders have lost their leadership, or 0.</summary>
        internal long ExclusiveAtNs { get; init; }
    }

    internal sealed class State(Values values, Leadership? leadership)
    {
        internal Values Values => values;

        internal Leadership? Leadership => leadership;

        internal TaskCompletionSource Replaced { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
