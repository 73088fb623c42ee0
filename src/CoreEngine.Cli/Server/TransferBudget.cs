using System;
using System.Collections.Generic;
using System.Threading;
using CoreEngine.Model;

namespace CoreEngine.Cli.Server;

/// <summary>The bytes that all connections together may buffer of large commands, or of large replies.</summary>
/// <remarks>A connection gets at most half of what the others leave, so there is always room for smaller transfers.
/// One connection at a time may overdraw, in the order of waiting, so the largest transfer gets its turn too.
/// Thread-safe.</remarks>
internal sealed class TransferBudget(long bytesMax)
{
    /// <summary>How often the holders' progress is checked while a connection waits.</summary>
    internal const int CheckMs = 250;

    /// <summary>More than the largest command or reply.</summary>
    private const int OverdraftBytesMax = 2 * ServerLimits.MultiGetBytesMax;

    private readonly Lock _lock = new();
    private readonly HashSet<TransferShare> _holders = [];
    private readonly List<(TransferShare Share, long Bytes)> _waiters = [];

    /// <summary>The holder whose bytes are not in <see cref="_heldBytes"/>.</summary>
    private TransferShare? _overdrawn;
    private long _heldBytes;
    private long _checkedAtMs;

    /// <summary>The connections that hold bytes or wait for them.</summary>
    internal (int Holders, int Waiters) Users
    {
        get
        {
            lock (_lock)
            {
                return (_holders.Count, _waiters.Count);
            }
        }
    }

    /// <summary>Raises a share, unless more than half of the budget would then be in use.</summary>
    internal bool TryHoldSpare(TransferShare share, long bytes)
    {
        lock (_lock)
        {
            return bytes <= share.Bytes
                || (OthersOf(share) + bytes <= bytesMax / 2 && TryGrant(share, bytes, isNext: false));
        }
    }

    /// <summary>Raises a share to this many bytes.</summary>
    /// <param name="waits">If they do not fit now, they are granted later, and the share is woken.</param>
    internal bool TryHold(TransferShare share, long bytes, bool waits)
    {
        lock (_lock)
        {
            bool isGranted = TryGrant(share, bytes, isNext: _waiters.Count == 0);
            if (!isGranted && waits)
            {
                _waiters.Add((share, bytes));
            }

            return isGranted;
        }
    }

    internal void Release(TransferShare share)
    {
        lock (_lock)
        {
            _heldBytes = OthersOf(share);
            _overdrawn = share == _overdrawn ? null : _overdrawn;
            share.Bytes = 0;
            _holders.Remove(share);
            Invariant.Holds(_heldBytes >= 0);

            int kept = 0;
            for (int i = 0; i < _waiters.Count; i++)
            {
                if (TryGrant(_waiters[i].Share, _waiters[i].Bytes, isNext: kept == 0))
                {
                    _waiters[i].Share.Wake();
                }
                else
                {
                    _waiters[kept++] = _waiters[i];
                }
            }

            _waiters.RemoveRange(kept, _waiters.Count - kept);
        }
    }

    /// <summary>Loop's thread, by a connection that waits: closes the holders whose clients have stalled.</summary>
    internal void CloseStalled()
    {
        lock (_lock)
        {
            long nowMs = Environment.TickCount64;
            if (nowMs - _checkedAtMs >= CheckMs)
            {
                _checkedAtMs = nowMs;
                foreach (TransferShare holder in _holders)
                {
                    holder.CloseIfStalled();
                }
            }
        }
    }

    private long OthersOf(TransferShare share) => _heldBytes - (share == _overdrawn ? 0 : share.Bytes);

    private bool TryGrant(TransferShare share, long bytes, bool isNext)
    {
        if (share.IsClosed || bytes <= share.Bytes)
        {
            return !share.IsClosed;
        }

        long others = OthersOf(share);
        if (2 * bytes <= bytesMax - others)
        {
            (_heldBytes, _overdrawn) = (others + bytes, share == _overdrawn ? null : _overdrawn);
        }
        else if (bytes <= OverdraftBytesMax && (share == _overdrawn || (_overdrawn is null && isNext)))
        {
            (_heldBytes, _overdrawn) = (others, share);
        }
        else
        {
            return false;
        }

        share.Bytes = bytes;
        _holders.Add(share);
        return true;
    }
}
