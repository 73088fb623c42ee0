using System;
using System.Collections.Generic;
using System.IO;
using System.Net;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport;
using CoreEngine.Model;

namespace CoreEngine.Simulation.Engines;

/// <summary>Runs real engines and hosts on virtual time, with simulated disks and a simulated network.</summary>
/// <remarks>Everything that happens follows from the seed. Files are real, so that SQLite and an operator's commands
/// work on them, but nothing is fsynced: a <see cref="Volume"/> knows what a power cut would lose.</remarks>
internal sealed class VirtualEnvironment : IEnvironment
{
    private const long PollNsMax = 10_000_000;

    private readonly Scheduler _scheduler;
    private readonly Prng _random;
    private readonly ConditionalWeakTable<CancellationTokenSource, ITimer> _timeouts = [];
    private readonly Dictionary<string, Volume> _volumes = [];

    /// <summary>Holds the directories for which no test has asked for a volume.</summary>
    private readonly Volume _reliable;

    /// <param name="keepsContext">See <see cref="Scheduler.KeepsContext"/>.</param>
    internal VirtualEnvironment(ulong seed, bool keepsContext = false)
    {
        Seed = seed;
        _random = new Prng(seed);
        _scheduler = new Scheduler(this, _random, Trace) { KeepsContext = keepsContext };
        _reliable = new Volume(_random, canLosePower: false);
        Time = new VirtualTime(_scheduler);
        Random = new Random(unchecked((int)_random.Next()));
        Network = new VirtualNetwork(_scheduler, _random, Trace);
    }

    /// <exception cref="InvalidOperationException">The caller is not in a simulation.</exception>
    internal static VirtualEnvironment Current => Ambient.Simulation as VirtualEnvironment
        ?? throw new InvalidOperationException("This thread does not belong to a simulation.");

    public TimeProvider Time { get; }

    public long MonotonicNs => _scheduler.NowNs;

    public Random Random { get; }

    INetwork IEnvironment.Network => Network;

    internal ulong Seed { get; }

    internal VirtualNetwork Network { get; }

    internal Trace Trace { get; } = new();

    internal TimeSpan Elapsed => new((_scheduler.NowNs - Scheduler.StartNs) / TimeSpan.NanosecondsPerTick);

    /// <inheritdoc cref="Scheduler.RunAsync"/>
    internal Task RunAsync(Func<Task> main, TimeSpan limit) => _scheduler.RunAsync(main, limit);

    /// <summary>The disk of a directory and its subdirectories. Ask for it before an engine opens there.</summary>
    internal Volume VolumeAt(string directory)
    {
        string path = Path.GetFullPath(directory);
        return _volumes.GetValueOrDefault(path) ?? (_volumes[path] = new Volume(_random, canLosePower: true));
    }

    /// <summary>Ends a process as a kill or a power cut would: from now on, it reaches neither disk nor network.
    /// </summary>
    /// <param name="dispose">Then releases what the process holds, such as its directory's lock.</param>
    internal async Task CrashAsync(string directory, IPEndPoint address, bool cutsPower, Func<Task> dispose)
    {
        (Volume volume, VirtualNetwork.Machine machine) = (VolumeAt(directory), Network.MachineAt(address));
        machine.IsOff = true;
        if (cutsPower)
        {
            volume.CutPower();
        }
        else
        {
            volume.Crash();
            machine.Reset();
        }

        await dispose().ConfigureAwait(false);
        machine.DropUnsent();
        machine.IsOff = false;
        volume.Attach();
    }

    public void CancelAfter(CancellationTokenSource source, TimeSpan delay) => _timeouts
        .GetValue(source, _ => Time.CreateTimer(Cancel, source, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan))
        .Change(delay, Timeout.InfiniteTimeSpan);

    public void StartThread(Func<bool> step) => new VirtualThread(_scheduler, step).Start();

    public ISleeper CreateSleeper() => new VirtualThread.Sleeper(_scheduler);

    public bool Wait(Task task, TimeSpan timeout)
    {
        if (!task.IsCompleted)
        {
            _scheduler.Block(resume => task.WaitAsync(timeout, Time).ContinueWith(
                _ => resume(), CancellationToken.None, TaskContinuationOptions.None, TaskScheduler.Default));
        }

        return task.IsCompleted;
    }

    public bool SpinUntil(Func<bool> condition, TimeSpan timeout)
    {
        long start = Time.GetTimestamp();
        bool holds = condition();
        if (!holds)
        {
            _scheduler.Block(resume => Poll(resume, 10_000));
        }

        return holds;

        void Poll(Action resume, long pauseNs) => _scheduler.After(pauseNs, () =>
        {
            holds = condition();
            if (holds || (timeout != Timeout.InfiniteTimeSpan && Time.GetElapsedTime(start) >= timeout))
            {
                resume();
                return;
            }

            Poll(resume, long.Min(2 * pauseNs, PollNsMax));
        });
    }

    public async ValueTask<T> Adopt<T>(ValueTask<T> wait)
    {
        // An async method restores its caller's context when it yields.
        SynchronizationContext.SetSynchronizationContext(new StepContext(_scheduler));
        return await wait.ConfigureAwait(true);
    }

    public IIoRing OpenRing(string directory, bool isReadOnly)
    {
        string full = Path.GetFullPath(directory);
        Volume? volume = null;
        for (string? path = full; path is not null && volume is null; path = Path.GetDirectoryName(path))
        {
            volume = _volumes.GetValueOrDefault(path);
        }

        return Directory.Exists(full)
            ? new VolumeRing(_scheduler, _random, volume ?? _reliable, full, isReadOnly)
            : throw new IOException($"Cannot open the directory {directory}. Create it with 'coreengine format'.");
    }

    private static void Cancel(object? source)
    {
        try
        {
            ((CancellationTokenSource)source!).Cancel();
        }
        catch (ObjectDisposedException)
        {
            // Disposal stops a source's own timer, but cannot know of this one.
        }
    }
}
