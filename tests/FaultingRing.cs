using System;
using System.Collections.Generic;
using System.Threading;
using CoreEngine.IO.Ring;

namespace CoreEngine;

/// <summary>Any ring, with operations that fail: a chosen one of a kind, or every write from a moment on.</summary>
/// <remarks>
/// What is to fail goes through the ring beneath all the same, as an operation that the system refuses; only its errno
/// is changed on the way back. So the ring's own way with failures is part of every test.
/// </remarks>
internal sealed class FaultingRing(IIoRing ring) : IIoRing
{
    /// <summary>No ring has a file of this number.</summary>
    private const int NoFile = -1;

    private static readonly Fault BrokenMedium = new(0, Errno.Io, 0);

    /// <summary>What is still to come: at most one fault of each kind.</summary>
    private readonly Dictionary<IoKind, Fault> _faults = [];

    /// <summary>Operations under way that are to fail, by the token that the ring beneath knows.</summary>
    private readonly Dictionary<ulong, (ulong Token, int Errno)> _failing = [];

    private readonly Queue<(IoOp Op, ulong Token)> _hanging = [];

    /// <summary>Counts down from the end, which no owner of operations uses.</summary>
    private ulong _nextToken = ulong.MaxValue;
    private bool _isBroken;
    private bool _isHung;

    public string Description => ring.Description;

    /// <summary>Any thread: the medium breaks, and every write fails.</summary>
    internal void Break() => Volatile.Write(ref _isBroken, true);

    /// <summary>Any thread: while the medium hangs, no write starts.</summary>
    internal void Hang(bool isHung) => Volatile.Write(ref _isHung, isHung);

    /// <summary>One operation fails; those after it do not.</summary>
    /// <param name="kind">Its kind.</param>
    /// <param name="after">Operations of this kind that are let through before it.</param>
    /// <param name="errno">What it ends with.</param>
    /// <param name="done">Bytes that it carries out before it breaks off.</param>
    internal void Fail(IoKind kind, int after, int errno, int done = 0) =>
        _faults[kind] = new Fault(after, errno, done);

    public IReadOnlyList<string> ListFiles() => ring.ListFiles();

    public bool TryEnqueue(in IoOp op, ulong token)
    {
        if (op.Kind == IoKind.Write && Volatile.Read(ref _isHung))
        {
            _hanging.Enqueue((op, token));
            return true;
        }

        bool isArmed = _faults.TryGetValue(op.Kind, out Fault fault);
        bool isBroken = op.Kind == IoKind.Write && Volatile.Read(ref _isBroken);
        bool isTaken = isBroken ? TryFail(in op, token, BrokenMedium)
            : isArmed && fault.After == 0 ? TryFail(in op, token, fault)
            : ring.TryEnqueue(in op, token);
        if (!isTaken || !isArmed)
        {
            return isTaken;
        }

        if (fault.After == 0)
        {
            _ = _faults.Remove(op.Kind);
        }
        else
        {
            _faults[op.Kind] = fault with { After = fault.After - 1 };
        }

        return true;
    }

    public void Submit() => ring.Submit();

    public int SubmitAndReap(Span<IoEvent> events, long timeoutNs)
    {
        while (!Volatile.Read(ref _isHung) && _hanging.TryPeek(out var write) && ring.TryEnqueue(write.Op, write.Token))
        {
            _ = _hanging.Dequeue();
        }

        int count = ring.SubmitAndReap(events, timeoutNs);
        foreach (ref IoEvent ended in events[..count])
        {
            if (_failing.Remove(ended.Token, out (ulong Token, int Errno) failed))
            {
                ended = new IoEvent(failed.Token, -failed.Errno);
            }
        }

        return count;
    }

    public void Wake() => ring.Wake();

    public void Dispose() => ring.Dispose();

    private bool TryFail(in IoOp op, ulong token, Fault fault)
    {
        IoOp failing = fault.Done > 0
            ? op with { Length = fault.Done }
            : new IoOp(IoKind.Sync, op.Flags & IoFlags.Background, NoFile, 0, 0, 0);
        if (!ring.TryEnqueue(in failing, _nextToken))
        {
            return false;
        }

        _failing.Add(_nextToken--, (token, fault.Errno));
        return true;
    }

    private readonly record struct Fault(int After, int Errno, int Done);
}
