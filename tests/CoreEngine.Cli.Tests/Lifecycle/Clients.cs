using System;
using System.Collections.Concurrent;
using System.Collections.Generic;
using System.Linq;
using System.Threading;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Cli.Tests.Lifecycle;

/// <summary>Writes to every part at every running replica, ready or not, and remembers what was acknowledged.</summary>
internal sealed class Clients(IDeployment deployment)
{
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<int, Write> _writes = new();
    private readonly ConcurrentDictionary<int, (CancellationTokenSource Stop, Task Work)> _writers = new();
    private int _last;

    /// <summary>Is told how long a replica has taken no change with one copy, which needs no other replica.</summary>
    internal Func<int, TimeSpan, Task> Stalled { get; init; } = static (_, _) => Task.CompletedTask;

    /// <summary>The parts that are open.</summary>
    internal Parts[] Kinds => [.. AllKinds.Where(it => !deployment.Closed.HasFlag(it))];

    private IEnumerable<Parts> AllKinds =>
        Enum.GetValues<Parts>().Where(it => it is not (Parts.Job or Parts.All) && deployment.Parts.HasFlag(it));

    /// <summary>The numbers acknowledged so far.</summary>
    internal int[] Acknowledged => [.. _writes.Keys];

    internal void Start(int id, int disk, TimeSpan pause)
    {
        var stop = new CancellationTokenSource();
        _writers[id] = (stop, Task.WhenAll(AllKinds.Select(part => Task.Run(async () =>
        {
            for (DateTimeOffset lastDone = Ambient.UtcNow; !stop.IsCancellationRequested;)
            {
                bool isDone = await TryWriteAsync(id, disk, part, stop.Token);
                lastDone = isDone ? Ambient.UtcNow : lastDone;
                if (!isDone && part == Parts.Named && !stop.IsCancellationRequested)
                {
                    await Stalled(id, Ambient.UtcNow - lastDone);
                }

                await Ambient.Delay(isDone ? pause : TimeSpan.FromMilliseconds(250), stop.Token)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }))));
    }

    internal async Task StopAsync(int id)
    {
        if (_writers.TryRemove(id, out var writer))
        {
            await writer.Stop.CancelAsync();
            await writer.Work;
            writer.Stop.Dispose();
        }
    }

    internal async Task<bool> TryWriteAsync(int id, int disk, Parts part, CancellationToken stop = default)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stop);
        Ambient.CancelAfter(timeout, CallTimeout);
        int number = Interlocked.Increment(ref _last);
        Task<bool> write = deployment.WriteAsync(id, part, number, timeout.Token);
        return await Record.ExceptionAsync(() => write) is null && await write
            && _writes.TryAdd(number, new(part, part is Parts.Named ? disk : 0, disk, Ambient.UtcNow));
    }

    /// <summary>A change with one copy may go with its disk.</summary>
    internal void LoseDisk(int disk) =>
        Forget(_writes.Where(it => it.Value.OnlyDisk == disk).Select(static it => it.Key));

    internal void ForgetCached() => (deployment as HostedDeployment)?.LastUncached = _last;

    internal void ForgetSince(DateTimeOffset time, Parts part) =>
        Forget(_writes.Where(it => it.Value.Part == part && it.Value.At >= time).Select(static it => it.Key));

    internal void Forget(IEnumerable<int> numbers)
    {
        foreach (int number in numbers)
        {
            _ = _writes.TryRemove(number, out _);
        }
    }

    internal void MarkReplicated(int[] numbers) =>
        Array.ForEach(numbers, number => _writes[number] = _writes[number] with { OnlyDisk = 0 });

    /// <summary>The writes that were acknowledged before a time, and that are on one of these disks for certain.
    /// </summary>
    internal int[] AcknowledgedBefore(DateTimeOffset time, IEnumerable<int> disks) =>
    [
        .. _writes.Where(it => it.Value.At < time && (it.Value.IsOrdered || disks.Contains(it.Value.Disk)))
            .Select(static it => it.Key),
    ];

    /// <summary>Says what a replica lacks or cannot read, or returns null.</summary>
    internal async Task<string?> FindLackAsync(int id, int[] numbers)
    {
        foreach (Parts part in Kinds)
        {
            using var timeout = CancelledAfter(CallTimeout);
            int[] wanted = [.. numbers.Where(it => _writes.GetValueOrDefault(it)?.Part == part)];
            Task<IEnumerable<int>> read = deployment.ReadAsync(id, part, wanted, timeout.Token);
            if (await Record.ExceptionAsync(() => read) is { } error)
            {
                return $"replica {id} cannot read {part}: {error.Message}";
            }

            if (wanted.Except(await read).Count() is > 0 and var count)
            {
                return $"replica {id} lacks {count} of {wanted.Length} acknowledged writes to {part}";
            }
        }

        return null;
    }

    /// <param name="OnlyDisk">The one disk that is known to have it, or 0 if there are several.</param>
    /// <param name="Disk">That of the replica that acknowledged it.</param>
    private sealed record Write(Parts Part, int OnlyDisk, int Disk, DateTimeOffset At)
    {
        internal bool IsOrdered => Part is not (Parts.Document or Parts.Named or Parts.Catalog or Parts.Rooms);
    }
}
