using System;
using System.Collections.Generic;
using System.Runtime.CompilerServices;
using System.Threading;
using CoreEngine.Model;
using CoreEngine.Protocol.Releases;

namespace CoreEngine.Apply;

/// <summary>What a database does with a transaction whose commands have run.</summary>
internal enum Ruling : byte
{
    Wait,
    Commit,

    /// <summary>Rolls back, and runs the commands again except those that <see cref="HeldTransaction.Failed"/> has.
    /// </summary>
    Repeat,

    /// <summary>Rolls back, runs the queries that are ready, and waits again.</summary>
    Yield,

    /// <summary>Rolls back, because the replica has paused or stopped.</summary>
    Abort,
}

/// <summary>A database that commits a transaction only when the group has voted for its results.</summary>
internal interface IVotingMachine
{
    /// <summary>Ends a command's outcome.</summary>
    /// <returns>Hashes of the rows that it changed, of its statements if it wrote what no row shows, and of which
    /// commands before it were rejected.</returns>
    (Fingerprint Rows, Fingerprint Statements, ulong History) TakeChanges();
}

/// <summary>An open transaction, which a worker awaits to learn its <see cref="Ruling"/>.</summary>
/// <remarks>Awaiting it ends the worker's job, and a later job continues. So the worker and the shard's thread take
/// turns in using it, and no thread blocks.</remarks>
internal sealed class HeldTransaction(Action endJob, Action runQueries) : INotifyCompletion
{
    private readonly Lock _lock = new();
    private Action? _continuation;

    /// <summary>The rest of a transaction that has its ruling, for the next job.</summary>
    private Action? _ruled;
    private Ruling _ruling;
    private bool _isClosed;

    /// <summary>The transaction's first entry.</summary>
    internal ulong First { get; private set; }

    /// <summary>Its last entry. Less than <see cref="CommandOutcome.Window"/> after the first.</summary>
    internal ulong Last { get; private set; }

    /// <summary>Counts the runs of all transactions.</summary>
    internal ulong Attempt { get; private set; }

    /// <summary>The entries that must be rejected without being run, and why.</summary>
    internal Dictionary<ulong, string> Failed { get; } = [];

    /// <summary>The entries that threw anything but a rejection in this run, in log order.</summary>
    internal List<ulong> Thrown { get; } = [];

    /// <summary>The names of the commands' methods, by index modulo the window.</summary>
    internal string?[] Names { get; } = new string[CommandOutcome.Window];

    /// <summary>A vote that decides alone is on its way, and another run may not repeat its results.</summary>
    internal bool IsPledged { get; set; }

    /// <summary>It still waits for its ruling, but has been rolled back.</summary>
    internal bool HasYielded => _ruling == Ruling.Yield;

    internal bool IsWaiting => _continuation is not null;

    internal bool IsAborted => _ruling == Ruling.Abort;

    internal bool IsCompleted => _isClosed;

    public void OnCompleted(Action continuation)
    {
        lock (_lock)
        {
            if (!_isClosed)
            {
                _continuation = continuation;
                endJob();
                return;
            }
        }

        continuation();
    }

    internal HeldTransaction GetAwaiter() => this;

    internal Ruling GetResult() => _ruling = _isClosed ? Ruling.Abort : _ruling;

    internal void Begin(ulong first, ulong last)
    {
        Invariant.Holds(!IsWaiting);
        Invariant.Holds(last - first < CommandOutcome.Window);
        (First, Last, _ruling) = (first, last, Ruling.Wait);
        Failed.Clear();
    }

    internal void BeginAttempt()
    {
        Attempt++;
        Thrown.Clear();
    }

    internal void RunQueries() => runQueries();

    /// <summary>The next job must call <see cref="TryContinue"/>.</summary>
    internal void Rule(Ruling ruling)
    {
        Invariant.Holds(ruling != Ruling.Wait);
        Invariant.Holds(IsWaiting);
        (_ruling, _ruled, _continuation) = (ruling, _continuation, null);
    }

    /// <returns>False if no transaction has a ruling, so the job is a new batch.</returns>
    internal bool TryContinue()
    {
        Action? continuation = Interlocked.Exchange(ref _ruled, null);
        continuation?.Invoke();
        return continuation is not null;
    }

    /// <summary>The group has stopped. Rolls back on this thread, so that the file keeps no lock.</summary>
    internal void Close()
    {
        Action? continuation;
        lock (_lock)
        {
            (_isClosed, continuation, _continuation) = (true, _continuation, null);
        }

        continuation?.Invoke();
    }
}
