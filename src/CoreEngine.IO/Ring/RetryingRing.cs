using System;
using System.Collections.Generic;

namespace CoreEngine.IO.Ring;

/// <summary>Repeats operations that failed for a temporary lack of resources; their owners see only a delay.</summary>
/// <remarks>
/// An open that fails with EMFILE or ENFILE has had no effect. Even an overwrite needs free space if its blocks are
/// shared. Repeating a durable write after ENOSPC is safe because it writes every byte again from the caller's
/// buffer; an fsync is never repeated. Both lists are bounded by the operations that the owners keep in flight.
/// </remarks>
/// <param name="ring">The ring that does the work; disposed with this one.</param>
/// <param name="log">Receives one line when a descriptor shortage begins; may be null.</param>
internal sealed class RetryingRing(IIoRing ring, Action<string>? log) : IIoRing
{
    private const long RetryNs = 50_000_000;

    private readonly List<Attempt> _inFlight = new(16);
    private readonly Queue<Attempt> _delayed = new();
    private long _retryAtNs;
    private int _blockedOpens;
    private int _blockedWrites;

    public string Description => ring.Description;

    /// <summary>False while the log opens or closes, because blocking callers must not wait indefinitely.</summary>
    internal bool IsEnabled { get; set; }

    internal bool IsWaitingForSpace => _blockedWrites > 0;

    public IReadOnlyList<string> ListFiles() => ring.ListFiles();

    public bool TryEnqueue(in IoOp op, ulong token)
    {
        bool isQueued = ring.TryEnqueue(in op, token);
        bool isRepeatable = op.Kind is IoKind.Open or IoKind.Delete || (op.Flags & IoFlags.Durable) != 0;
        if (isQueued && isRepeatable)
        {
            _inFlight.Add(new Attempt(op, token, IsRetry: false));
        }

        return isQueued;
    }

    public void Submit() => ring.Submit();

    public int SubmitAndReap(Span<IoEvent> events, long timeoutNs)
    {
        if (_delayed.Count > 0)
        {
            RetryIfDue();
            timeoutNs = long.Min(timeoutNs, RetryNs);
        }

        int count = ring.SubmitAndReap(events, timeoutNs);
        if (_inFlight.Count == 0)
        {
            return count;
        }

        int kept = 0;
        foreach (IoEvent ended in events[..count])
        {
            if (!TryDelay(in ended))
            {
                events[kept++] = ended;
            }
        }

        return kept;
    }

    public void Wake() => ring.Wake();

    public void Dispose() => ring.Dispose();

    private void RetryIfDue()
    {
        long now = MonotonicClock.Now();
        if (now < _retryAtNs)
        {
            return;
        }

        _retryAtNs = now + RetryNs;
        while (_delayed.TryPeek(out Attempt attempt) && ring.TryEnqueue(attempt.Op, attempt.Token))
        {
            _inFlight.Add(_delayed.Dequeue());
        }
    }

    private bool TryDelay(in IoEvent ended)
    {
        for (int i = 0; i < _inFlight.Count; i++)
        {
            if (_inFlight[i].Token == ended.Token)
            {
                Attempt attempt = _inFlight[i];
                _inFlight.RemoveAt(i);
                return TryDelay(in attempt, -ended.Result);
            }
        }

        return false;
    }

    private bool TryDelay(in Attempt attempt, int errno)
    {
        bool isOpen = attempt.Op.Kind == IoKind.Open;
        ref int blocked = ref isOpen ? ref _blockedOpens : ref _blockedWrites;
        if (!IsEnabled || !(isOpen ? Errno.IsOutOfDescriptors(errno) : Errno.IsOutOfSpace(errno)))
        {
            blocked -= attempt.IsRetry ? 1 : 0;
            return false;
        }

        if (isOpen && blocked == 0)
        {
            log?.Invoke(
                $"disk: cannot open {attempt.Op.Path} ({Errno.Text(errno)}); retrying until a file descriptor is free. "
                + "If this persists, raise the limit (ulimit -n)");
        }

        blocked += attempt.IsRetry ? 0 : 1;
        _delayed.Enqueue(attempt with { IsRetry = true });
        return true;
    }

    private readonly record struct Attempt(IoOp Op, ulong Token, bool IsRetry);
}
