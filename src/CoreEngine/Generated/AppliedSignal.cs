using System;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;
using CoreEngine.Loop;
using CoreEngine.Model;

namespace CoreEngine.Generated;

/// <summary>Wakes a group's alarms and live queries when it has applied more. Thread-safe.</summary>
/// <remarks>They share one wait, because a group limits those.</remarks>
internal sealed class AppliedSignal
{
    private static readonly TimeSpan PauseMin = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private (ulong Index, Task Passed)? _shared;
    private (Task Passed, Task Round, Task Either)? _confirmed;

    /// <summary>How long to leave the state machine to its commands after a query, which may scan the whole state.
    /// </summary>
    /// <param name="start">The timestamp from before the query.</param>
    internal static TimeSpan PauseAfter(long start) =>
        new(long.Clamp(4 * Since(start).Ticks, PauseMin.Ticks, PauseMax.Ticks));

    internal static TimeSpan Since(long startNs) => new((MonotonicClock.Now() - startNs) / TimeSpan.NanosecondsPerTick);

    /// <summary>Completes when the applied index is above this one, or the replica no longer serves.</summary>
    internal Task WhenPast(Group group, ulong index)
    {
        lock (_gate)
        {
            if (_shared is not { Passed.IsCompleted: false } shared || shared.Index < index)
            {
                _shared = shared = (index, WaitAsync(group, index));
            }

            return shared.Index == index ? shared.Passed : Task.CompletedTask;
        }
    }

    /// <summary>Waits like <see cref="WhenPast"/>, while a quorum confirms that nothing newer is committed.</summary>
    /// <returns>Default, or why the replica is not known to be current.</returns>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    internal async Task<Refusal> WaitWhileCurrentAsync(Group group, ulong index, CancellationToken cancellationToken)
    {
        for (Task passed = WhenPast(group, index); !passed.IsCompleted;)
        {
            Task<Refusal> round = QuorumWatch.ConfirmAsync(group.Runtime);
            await WhenEither(passed, round).WaitAsync(cancellationToken).ConfigureAwait(false);
            if (round.IsCompleted && await round.ConfigureAwait(false) is { Code: not RefusalCode.None } refusal)
            {
                return refusal;
            }
        }

        return default;
    }

    /// <summary>Shared, because removing each reader's continuation from the slower task takes linear time.</summary>
    private Task WhenEither(Task passed, Task round)
    {
        lock (_gate)
        {
            if (_confirmed is not { } shared || shared.Passed != passed || shared.Round != round)
            {
                _confirmed = shared = (passed, round, Task.WhenAny(passed, round));
            }

            return shared.Either;
        }
    }

    private static async Task WaitAsync(Group group, ulong index) =>
        await group.WaitAsync(Frontier.Applied, index + 1).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
}
