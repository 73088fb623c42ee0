using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Generated;

namespace CoreEngine;

/// <summary>A time of day that only a test moves. It sets <see cref="CommandContext.Time"/> and runs the alarms of
/// replicated classes, except deterministic and SQLite ones.</summary>
/// <remarks>Open a class with <see cref="OpenAsync"/>, or register the clock as the <see cref="TimeProvider"/> of a
/// host with <c>UseInMemoryCoreEngine</c>. Timers, elapsed time and the engine's timeouts stay real.</remarks>
public sealed class InMemoryClock : TimeProvider, IAsyncDisposable, IAlarmStepper
{
    private const int NamedFailuresMax = 10;

    private readonly ConcurrentQueue<SteppedAlarms> _groups = [];
    private readonly ConcurrentQueue<InMemoryCluster> _engines = [];
    private long _ticks;
    private bool _isAdvancing;

    /// <summary>Creates a clock that stands at a time.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The time is before 1970.</exception>
    public InMemoryClock(DateTimeOffset start)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(start, DateTimeOffset.UnixEpoch);
        _ticks = start.UtcTicks;
    }

    /// <inheritdoc/>
    public override DateTimeOffset GetUtcNow() => new(Volatile.Read(ref _ticks), TimeSpan.Zero);

    /// <summary>Runs a new instance of a replicated class in a real engine in memory, until the clock is disposed.
    /// </summary>
    /// <exception cref="ArgumentException">The class is deterministic or has a SQLite database.</exception>
    [SuppressMessage("Reliability", "CA2000", Justification = "the clock disposes its engines")]
    public async Task<IGroup<TMachine>> OpenAsync<TMachine>(
        TMachine machine, CancellationToken cancellationToken = default)
        where TMachine : class, IStateMachine
    {
        ArgumentNullException.ThrowIfNull(machine);
        if (ReplicatedModel.Of(machine)?.Schema is null)
        {
            throw new ArgumentException(
                "Its commands take their time from the log, which a test cannot move. Call them directly with "
                + "CommandContext.At, or use a simulation.",
                nameof(machine));
        }

        InMemoryCluster engine = await InMemoryCluster
            .StartAsync(1, options => options with { TestTime = this }, cancellationToken).ConfigureAwait(false);
        _engines.Enqueue(engine);
        IReadOnlyDictionary<uint, Group> groups = await engine
            .OpenGroupAsync("test", () => machine, null, cancellationToken).ConfigureAwait(false);
        return groups[1].As<TMachine>();
    }

    /// <summary>Moves the time, and returns once all alarms that are due by then have run. They run one at a time,
    /// earliest first, and the clock stands at each one's due time meanwhile.</summary>
    /// <param name="time">How far to move. Zero runs what is already due.</param>
    /// <param name="cancellationToken">Stops before the next alarm.</param>
    /// <exception cref="ArgumentOutOfRangeException">The time is negative or too large.</exception>
    /// <exception cref="InvalidOperationException">An alarm has failed or stays due. All others have run, and the next
    /// call tries it again. Or another call has not returned yet.</exception>
    public async Task AdvanceAsync(TimeSpan time, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(time, TimeSpan.Zero);
        long end = (GetUtcNow() + time).UtcTicks;
        if (Interlocked.Exchange(ref _isAdvancing, true))
        {
            throw new InvalidOperationException("The clock is already advancing. Await each call of AdvanceAsync.");
        }

        List<string> failures = [];
        try
        {
            while (await FindFirstAsync(failures, cancellationToken).ConfigureAwait(false) is { } first
                && first.Due <= end)
            {
                Volatile.Write(ref _ticks, long.Max(_ticks, first.Due));
                await first.Group.RunFirstAsync(failures).ConfigureAwait(false);
            }

            Volatile.Write(ref _ticks, end);
        }
        finally
        {
            _groups.ToList().ForEach(static it => it.ForgetFailures());
            Volatile.Write(ref _isAdvancing, false);
        }

        if (failures.Count > 0)
        {
            throw new InvalidOperationException(
                $"{failures.Count} alarm(s) failed:\n{string.Join('\n', failures.Take(NamedFailuresMax))}");
        }
    }

    /// <summary>Closes the groups of <see cref="OpenAsync"/>.</summary>
    public async ValueTask DisposeAsync()
    {
        while (_engines.TryDequeue(out InMemoryCluster? engine))
        {
            await engine.DisposeAsync().ConfigureAwait(false);
        }
    }

    void IAlarmStepper.Add(SteppedAlarms group) => _groups.Enqueue(group);

    private async Task<(SteppedAlarms Group, long Due)?> FindFirstAsync(List<string> failures, CancellationToken token)
    {
        (SteppedAlarms Group, long Due)? first = null;
        foreach (SteppedAlarms group in _groups)
        {
            if (await group.FindFirstAsync(failures, token).ConfigureAwait(false) is { } due && !(first?.Due <= due))
            {
                first = (group, due);
            }
        }

        return first;
    }
}
