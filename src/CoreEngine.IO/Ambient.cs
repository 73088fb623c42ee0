using System;
using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.IO.Ring;
using CoreEngine.IO.Transport;

namespace CoreEngine.IO;

/// <summary>Gives the engine, the recipes and the hosts their clock, threads, disks, network and randomness.</summary>
/// <remarks>These are the operating system's, except on the threads of a simulation. A simulation also collects what
/// its threads queue for the thread pool, so tasks and their continuations need nothing from this class.</remarks>
internal static class Ambient
{
    [ThreadStatic]
    private static IEnvironment? _simulation;

    /// <summary>The simulation that this thread belongs to, or null.</summary>
    internal static IEnvironment? Simulation
    {
        get => _simulation;
        set => _simulation = value;
    }

    internal static bool IsSimulated => _simulation is not null;

    /// <summary>For timers and timeouts. Leases and ages use <see cref="MonotonicClock"/>.</summary>
    internal static TimeProvider Time => _simulation?.Time ?? TimeProvider.System;

    internal static DateTimeOffset UtcNow => _simulation?.Time.GetUtcNow() ?? DateTimeOffset.UtcNow;

    /// <summary>Milliseconds on a coarse clock that is cheap to read.</summary>
    internal static long TickCount =>
        _simulation is { } simulation ? simulation.MonotonicNs / 1_000_000 : Environment.TickCount64;

    /// <summary>Like <see cref="FillRandom"/>, but without a system call.</summary>
    internal static Random Random => _simulation?.Random ?? Random.Shared;

    /// <summary>The managed heap, with its garbage. A simulation's replicas share one, so each sees it as empty.
    /// </summary>
    internal static long HeapBytes => IsSimulated ? 0 : GC.GetTotalMemory(forceFullCollection: false);

    /// <summary>Null if replicas connect through sockets.</summary>
    internal static INetwork? Network => _simulation?.Network;

    /// <summary>For <see cref="ParallelOptions"/>, whose default uses the pool's shared queue and so leaves a
    /// simulation.</summary>
    internal static TaskScheduler ParallelScheduler =>
        IsSimulated ? new ConcurrentExclusiveSchedulerPair(TaskScheduler.Default, -1).ConcurrentScheduler
        : TaskScheduler.Default;

    internal static Task Delay(TimeSpan delay, CancellationToken cancellationToken = default) =>
        Task.Delay(delay, Time, cancellationToken);

    internal static Task Delay(int milliseconds, CancellationToken cancellationToken = default) =>
        Task.Delay(TimeSpan.FromMilliseconds(milliseconds), Time, cancellationToken);

    internal static void CancelAfter(CancellationTokenSource source, TimeSpan delay)
    {
        if (_simulation is { } simulation)
        {
            simulation.CancelAfter(source, delay);
            return;
        }

        source.CancelAfter(delay);
    }

    /// <summary>For IDs and seeds. They are cryptographically random, but a simulation makes them predictable. So the
    /// keys and nonces of signatures must not come from here.</summary>
    internal static void FillRandom(Span<byte> bytes)
    {
        if (_simulation is { } simulation)
        {
            simulation.Random.NextBytes(bytes);
            return;
        }

        RandomNumberGenerator.Fill(bytes);
    }

    /// <inheritdoc cref="FillRandom"/>
    internal static ulong NextRandom()
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        FillRandom(bytes);
        return BinaryPrimitives.ReadUInt64LittleEndian(bytes);
    }

    internal static Guid NewGuid()
    {
        if (_simulation is not { } simulation)
        {
            return Guid.NewGuid();
        }

        Span<byte> bytes = stackalloc byte[16];
        simulation.Random.NextBytes(bytes);
        return new Guid(bytes);
    }

    /// <summary>Starts a background thread that repeats a step until it returns false.</summary>
    /// <remarks>The thread does not get the caller's execution context, whose logging scopes and span would be
    /// attached to all that it does.</remarks>
    /// <exception cref="OutOfMemoryException">The process is at its limit of threads or file descriptors.</exception>
    internal static void StartThread(string name, Func<bool> step)
    {
        if (_simulation is { } simulation)
        {
            simulation.StartThread(step);
            return;
        }

        new Thread(Repeat) { IsBackground = true, Name = name }.UnsafeStart();

        void Repeat()
        {
            for (bool continues = true; continues;)
            {
                continues = step();
            }
        }
    }

    internal static ISleeper CreateSleeper() => _simulation?.CreateSleeper() ?? new ThreadSleeper();

    /// <summary>Blocks as <see cref="Task.Wait(TimeSpan)"/> does. A simulation runs its other work meanwhile.</summary>
    internal static bool Wait(Task task, TimeSpan timeout) =>
        (_simulation?.Wait(task, timeout) ?? true) && task.Wait(timeout);

    /// <summary>Blocks until the task has completed, and rethrows its exception.</summary>
    internal static void Block(Task task)
    {
        _ = _simulation?.Wait(task, Timeout.InfiniteTimeSpan);
        PoolRelief.Wait(task);
        task.GetAwaiter().GetResult();
    }

    /// <inheritdoc cref="Block(Task)"/>
    internal static T Block<T>(Task<T> task)
    {
        Block((Task)task);
        return task.GetAwaiter().GetResult();
    }

    /// <summary>Blocks as <see cref="SpinWait.SpinUntil(Func{bool}, int)"/> does.</summary>
    internal static bool SpinUntil(Func<bool> condition, int timeoutMs) =>
        _simulation?.SpinUntil(condition, TimeSpan.FromMilliseconds(timeoutMs))
        ?? SpinWait.SpinUntil(condition, timeoutMs);

    /// <summary>Wraps the wait for a channel, which would resume on the pool's shared queue and so leave a simulation.
    /// </summary>
    internal static ValueTask<T> Adopt<T>(ValueTask<T> wait) => _simulation?.Adopt(wait) ?? wait;

    /// <summary>Opens a ring for blocking calls.</summary>
    /// <exception cref="System.IO.IOException">The directory cannot be used.</exception>
    internal static IIoRing OpenRing(string directory, bool isReadOnly = false) =>
        _simulation?.OpenRing(directory, isReadOnly)
        ?? (isReadOnly ? PortableIoRing.OpenReadOnly(directory) : PortableIoRing.Open(directory));

    private sealed class ThreadSleeper : ISleeper
    {
        /// <summary>Its word is 1 from a wake-up until the sleep that it ends.</summary>
        private readonly Futex _signal = new();

        public void Sleep(long timeoutNs)
        {
            _signal.Wait(0, timeoutNs);
            _ = Interlocked.Exchange(ref _signal.Word, 0);
        }

        public void Wake()
        {
            if (Interlocked.Exchange(ref _signal.Word, 1) == 0)
            {
                _signal.Wake(1);
            }
        }
    }
}
