using System.Threading;

namespace CoreEngine.Documents;

/// <summary>Lets any number of threads read a document's state while its one writer is not changing it.</summary>
/// <remarks>Readers never wait: if the gate is closed they queue a query instead. The writer waits only for readers
/// that have already entered, and those run no application code.</remarks>
internal sealed class StateGate
{
    private const int Closed = 1 << 30;

    /// <summary>The number of readers, plus <see cref="Closed"/>.</summary>
    private int _state;

    internal bool TryEnterRead()
    {
        if (Volatile.Read(ref _state) >= Closed)
        {
            return false;
        }

        if (Interlocked.Increment(ref _state) < Closed)
        {
            return true;
        }

        ExitRead();
        return false;
    }

    internal void ExitRead() => Interlocked.Decrement(ref _state);

    internal void EnterWrite()
    {
        _ = Interlocked.Or(ref _state, Closed);
        SpinWait spin = default;
        while (Volatile.Read(ref _state) != Closed)
        {
            spin.SpinOnce();
        }
    }

    internal void ExitWrite() => Interlocked.And(ref _state, ~Closed);
}
