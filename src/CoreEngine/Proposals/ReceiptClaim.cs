using System.Threading;

namespace CoreEngine.Proposals;

/// <summary>Decides who frees the slot of a completed proposal: its caller, or a sweep that has moved the receipt to
/// the heap because the caller has not collected it and perhaps never will.</summary>
internal readonly ref struct ReceiptClaim(ref int state)
{
    private const int None = 0;
    private const int Ready = 1;
    private const int Aged = 2;
    private const int Detaching = 3;
    private const int Detached = 4;

    private readonly ref int _state = ref state;

    /// <summary>The receipt is in the slot.</summary>
    internal void Offer() => Volatile.Write(ref _state, Ready);

    /// <summary>Claims the receipt for the caller. Fails if it was claimed before.</summary>
    internal bool TryTake(out bool isDetached)
    {
        var spin = default(SpinWait);
        while (true)
        {
            int state = Volatile.Read(ref _state);
            if (state != Detaching && Interlocked.CompareExchange(ref _state, None, state) == state)
            {
                isDetached = state == Detached;
                return state != None;
            }

            spin.SpinOnce();
        }
    }

    /// <summary>Claims the slot for a sweep. Unless urgent, a receipt survives the first sweep that sees it, so that
    /// prompt callers cause no allocation.</summary>
    internal bool TryBeginDetach(bool isUrgent)
    {
        int state = Volatile.Read(ref _state);
        int next = state == Ready && !isUrgent ? Aged : Detaching;
        return state is Ready or Aged
            && Interlocked.CompareExchange(ref _state, next, state) == state
            && next == Detaching;
    }

    internal void EndDetach() => Volatile.Write(ref _state, Detached);
}
