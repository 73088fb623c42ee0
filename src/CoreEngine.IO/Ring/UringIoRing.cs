using System;
using System.Collections.Generic;
using System.Diagnostics;
using System.IO;
using System.Threading;
using CoreEngine.Model;

namespace CoreEngine.IO.Ring;

/// <summary>The io_uring ring: one system call submits operations and waits for completions.</summary>
/// <remarks>
/// The kernel's ring belongs to one thread (SINGLE_ISSUER, DEFER_TASKRUN). It is created on first use, and again if
/// another thread takes over, which is allowed only with nothing in flight. Slots have a generation, so a late
/// completion cannot complete another operation. Nothing is allocated per operation.
/// </remarks>
internal sealed class UringIoRing : IIoRing
{
    /// <summary>The limit on operations in flight.</summary>
    internal const int SlotsMax = UringSlots.Count;

    /// <summary>More entries than slots, because the wake-up poll needs one too.</summary>
    private const uint Entries = 2 * SlotsMax;
    private const ulong WakeMark = ulong.MaxValue;
    private const int Running = 0;
    private const int Parked = 1;
    private const int Signalled = 2;
    private const int DrainSeconds = 30;

    private readonly RingDirectory _directory;
    private readonly UringSlots _slots;
    private readonly int _wake;

    /// <summary>Open files, which are closed on disposal. Owner's thread only.</summary>
    private readonly List<int> _files = new(64);

    private UringQueues? _queues;
    private Thread? _owner;
    private int _inFlight;
    private UringNetwork? _network;
    private bool _hasNetworkMoved;
    private bool _isArmed;
    private bool _isDisposed;
    private int _word;
    private uint _counterStart;

    private UringIoRing(RingDirectory directory, int wake, string method)
    {
        _directory = directory;
        _wake = wake;
        _slots = new UringSlots(directory);
        Description =
            $"io_uring ring on {directory.Path}: {directory.Executor.Method}, {method}; durability class power";
    }

    /// <inheritdoc/>
    public string Description { get; }

    /// <summary>Completions that matched no operation. Nonzero indicates a bug.</summary>
    internal long Strays { get; private set; }

    /// <summary>Opens a directory's ring; null, with a reason, if io_uring is unavailable.</summary>
    /// <exception cref="IOException">The directory is missing, or nothing durable can be written to it.</exception>
    /// <exception cref="PlatformNotSupportedException">The platform is not supported.</exception>
    internal static UringIoRing? TryOpen(string directory, out string reason)
    {
        RingDirectory.RequirePlatform();
        reason = NativeMethods.RingReason;
        string? method = reason.Length > 0 ? null : Probe(out reason);
        if (method is null)
        {
            return null;
        }

        RingDirectory opened = RingDirectory.Open(directory, isReadOnly: false);
        int wake = NativeMethods.EventOpen();
        if (wake < 0)
        {
            opened.Dispose();
            reason = $"no event descriptor ({Errno.Text(-wake)})";
            return null;
        }

        return new UringIoRing(opened, wake, method);
    }

    /// <summary>Adds socket support, at most once; null, with a reason, if the kernel lacks it.</summary>
    /// <param name="groups">Creates the receive buffers, which the ring then owns.</param>
    internal UringNetwork? TryOpenNetwork(Func<UringBuffers[]> groups, out string reason)
    {
        Invariant.Holds(_network is null);
        reason = UringNetworkProbe.Reason;
        _network = reason.Length == 0 ? new UringNetwork(this, groups()) : null;
        return _network;
    }

    /// <summary>Sets the initial value of the ring counters and slot generations, before the first operation.</summary>
    internal void StartCountersAt(uint start)
    {
        Invariant.Holds(_queues is null);
        _counterStart = start;
        _slots.StartGenerationsAt(start);
    }

    /// <summary>Acquires everything that the calling thread needs from the kernel to use the ring.</summary>
    /// <exception cref="UringUnavailableException">The kernel refuses.</exception>
    internal void AttachThread()
    {
        _ = Own();
        _network?.Bind();
    }

    /// <summary>Queues a socket entry, which the next system call submits.</summary>
    internal void PushNetwork(in UringEntry entry) => Push(Own(), in entry);

    /// <summary>Waits at shutdown until no socket is attached. File completions are discarded meanwhile.</summary>
    internal void DrainNetwork() => Drain(Own(), static ring => ring._network!.Attached);

    /// <inheritdoc/>
    public IReadOnlyList<string> ListFiles() => RingDirectory.ListFiles(_directory.Path);

    /// <inheritdoc/>
    public bool TryEnqueue(in IoOp op, ulong token)
    {
        Invariant.Holds(!_isDisposed);
        Invariant.Holds(op.Length >= 0);
        Invariant.Holds(op.Offset >= 0);
        return _slots.TryTake(in op, token);
    }

    /// <inheritdoc/>
    public void Submit()
    {
        UringQueues queues = Own();
        Push(queues);
        if (queues.Unsubmitted > 0)
        {
            Enter(queues, wait: 0, timeoutNs: 0, runTasks: false);
        }
    }

    /// <inheritdoc/>
    public int SubmitAndReap(Span<IoEvent> events, long timeoutNs)
    {
        Invariant.Holds(!_isDisposed);
        Invariant.Holds(events.Length > 0);
        UringQueues queues = Own();
        _hasNetworkMoved = false;
        Push(queues);
        int count = Reap(queues, events);
        bool mayPark = count == 0 && !_hasNetworkMoved && timeoutNs != 0;
        if (mayPark && Park(queues, timeoutNs))
        {
            return Reap(queues, events);
        }

        if (queues.Unsubmitted > 0 || queues.HasPendingTasks)
        {
            Enter(queues, wait: 0, timeoutNs: 0);
        }

        return count > 0 ? count : Reap(queues, events);
    }

    /// <inheritdoc/>
    public void Wake()
    {
        // The caller's writes must be visible before the check for a parked thread.
        Interlocked.MemoryBarrier();
        if (Volatile.Read(ref _word) != Signalled && Interlocked.Exchange(ref _word, Signalled) == Parked)
        {
            int result = NativeMethods.EventSignal(_wake);
            Invariant.Holds(result == 0);
        }
    }

    /// <summary>Waits for operations in flight, unmaps the rings and closes the files.</summary>
    /// <remarks>Must run on the owner's thread if anything is in flight.</remarks>
    public void Dispose()
    {
        if (_isDisposed)
        {
            return;
        }

        _isDisposed = true;
        if (_queues is not null)
        {
            _network?.Close();
            Invariant.Holds(_inFlight == 0 || ReferenceEquals(_owner, Thread.CurrentThread));
            Drain(_queues, static ring => ring._inFlight);
            _queues.Dispose();
        }

        _network?.FreeBuffers();

        foreach (int file in _files)
        {
            _ = NativeMethods.Close(file);
        }

        _ = NativeMethods.Close(_wake);
        _slots.Dispose();
        _directory.Dispose();
    }

    /// <summary>Describes the kernel's io_uring mode; null, with a reason, if it refuses io_uring.</summary>
    private static string? Probe(out string reason)
    {
        using UringQueues? probed = UringQueues.TryCreate(Entries, out int result);
        reason = probed is null ? $"the kernel refuses io_uring ({Errno.Text(-result)})" : string.Empty;
        return probed?.Method;
    }

    /// <summary>Returns the queues, and recreates them if the calling thread is not their owner.</summary>
    internal UringQueues Own()
    {
        if (_queues is not null && ReferenceEquals(_owner, Thread.CurrentThread))
        {
            return _queues;
        }

        // The kernel allows one submitting thread, and operations in flight belong to it.
        Invariant.Holds(_inFlight == 0);
        Invariant.Holds(_network is null || _network.Attached == 0);
        _queues?.Dispose();
        _queues = null;
        _isArmed = false;
        _owner = Thread.CurrentThread;
        _queues = UringQueues.TryCreate(Entries, out int result, _counterStart) ?? throw new UringUnavailableException(
            $"The kernel no longer grants an io_uring ({Errno.Text(-result)}); the ring of {_directory.Path} had one.");
        return _queues;
    }

    private void Push(UringQueues queues)
    {
        while (_slots.TryNext(out UringEntry entry))
        {
            Push(queues, in entry);
            _inFlight++;
        }
    }

    /// <summary>Sockets can overfill the submission queue; the queued entries are then submitted first.</summary>
    private void Push(UringQueues queues, in UringEntry entry)
    {
        for (int waitedMs = 0; !queues.HasSpace; waitedMs++)
        {
            if (waitedMs == DrainSeconds * 1000)
            {
                throw new IOException($"The io_uring of {_directory.Path} takes no entry: the kernel lacks memory.");
            }

            // The kernel takes nothing while it cannot allocate a request.
            if (waitedMs > 0)
            {
                Thread.Sleep(1);
            }

            Enter(queues, wait: 0, timeoutNs: 0);
        }

        queues.Push(in entry);
    }

    /// <returns>False if a pending wake-up prevented parking.</returns>
    private bool Park(UringQueues queues, long timeoutNs)
    {
        bool parks = Interlocked.CompareExchange(ref _word, Parked, Running) == Running;
        if (parks)
        {
            ArmWake(queues);
            Enter(queues, wait: 1, timeoutNs);
        }

        _ = Interlocked.Exchange(ref _word, Running);
        return parks;
    }

    /// <summary>Polls the eventfd, so that a wake-up arrives as a completion.</summary>
    /// <remarks>Each write to it is an edge, so it need not be read until the kernel ends the poll.</remarks>
    private void ArmWake(UringQueues queues)
    {
        if (_isArmed)
        {
            return;
        }

        _isArmed = true;
        var entry = new UringEntry
        {
            Op = UringOp.PollAdd,
            File = _wake,
            OpFlags = UringEntry.PollIn,
            Length = UringEntry.PollMany,
            UserData = WakeMark,
        };
        Push(queues, in entry);
    }

    /// <param name="runTasks">Also runs pending task work, which posts completions.</param>
    private void Enter(UringQueues queues, uint wait, long timeoutNs, bool runTasks = true)
    {
        int result = queues.Enter(wait, runTasks, timeoutNs);

        // EINTR and ETIME just end the wait. EBUSY and EAGAIN mean that completions must be reaped first.
        bool isFine = result >= 0
            || result is -Errno.Interrupted or -Errno.TimedOut or -Errno.Busy or -Errno.WouldBlock;
        if (!isFine)
        {
            throw new IOException($"The io_uring of {_directory.Path} fails ({Errno.Text(-result)}).");
        }
    }

    private int Reap(UringQueues queues, Span<IoEvent> events)
    {
        int count = 0;
        while (count < events.Length && queues.TryPop(out ulong userData, out int result, out uint flags))
        {
            if (userData == WakeMark)
            {
                _isArmed = (flags & UringEntry.HasMore) != 0;
                _ = _isArmed ? 0 : NativeMethods.EventClear(_wake);
            }
            else if (UringNetwork.Owns(userData))
            {
                _hasNetworkMoved = true;
                _network!.Complete(userData, result, flags);
            }
            else if (TakeEnd(queues, userData, result, out IoEvent ended))
            {
                events[count++] = ended;
            }
        }

        return count;
    }

    /// <returns>False if the operation continues or is unknown.</returns>
    private bool TakeEnd(UringQueues queues, ulong userData, int result, out IoEvent ended)
    {
        ended = default;
        if (!_slots.TryFind(userData, out int slot))
        {
            Strays++;
            return false;
        }

        if (_slots.TryContinue(slot, ref result, out UringEntry entry))
        {
            Push(queues, in entry);
            return false;
        }

        _inFlight--;
        IoOp op = _slots.OpOf(slot);
        TrackFile(in op, result);
        ended = new IoEvent(_slots.Release(slot), result);
        return true;
    }

    private void TrackFile(in IoOp op, int result)
    {
        if (op.Kind == IoKind.Open && result >= 0)
        {
            _files.Add(result);
        }
        else if (op.Kind == IoKind.Close)
        {
            _ = _files.Remove(op.File);
        }
    }

    /// <summary>
    /// Waits until the kernel can no longer write to any buffer. Only the owner's thread can do this.
    /// </summary>
    private void Drain(UringQueues queues, Func<UringIoRing, int> left)
    {
        Span<IoEvent> events = stackalloc IoEvent[16];
        long start = Stopwatch.GetTimestamp();
        while (left(this) > 0)
        {
            if (Reap(queues, events) == 0 && left(this) > 0)
            {
                Enter(queues, wait: 1, timeoutNs: 1_000_000_000);
            }

            if (Stopwatch.GetElapsedTime(start).TotalSeconds > DrainSeconds)
            {
                throw new IOException(
                    $"{left(this)} operations on {_directory.Path} did not complete within {DrainSeconds} s: their "
                    + "buffers cannot be released.");
            }
        }
    }
}
